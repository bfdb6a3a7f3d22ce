//! The lexer for crmsh's syntax: splits a text into statements, and a statement into words. The
//! parsers consume these through [`Words`].

use crate::cib::Attrs;
use crate::cib::edit::EditError;

/// One statement: a line, together with the following lines if it ends in a backslash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The number of its first line.
    pub(super) line: usize,
    /// The text with its quotation marks, which the statement `xml` needs.
    pub text: String,
}

/// Splits a text into statements, without comments and empty lines.
pub fn statements(text: &str) -> Vec<Statement> {
    let mut all: Vec<Statement> = Vec::new();
    let mut continues = false;
    for (index, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.starts_with('#') || line.is_empty() && !continues {
            continue;
        }
        let (part, more) = match line.strip_suffix('\\') {
            Some(part) => (part.trim_end(), true),
            None => (line, false),
        };
        match all.last_mut().filter(|_| continues) {
            Some(last) => {
                last.text.push(' ');
                last.text += part;
            }
            None => all.push(Statement {
                line: index + 1,
                text: part.to_owned(),
            }),
        }
        continues = more;
    }
    all
}

/// A cursor over the words of a statement.
pub struct Words {
    /// The words, without their quotation marks.
    words: Vec<String>,
    at: usize,
}

impl Words {
    /// Splits at spaces outside of quotation marks, which are removed.
    pub fn parse(text: &str) -> Result<Self, EditError> {
        let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
        let mut letters = text.chars().peekable();
        while let Some(letter) = letters.next() {
            match quote {
                Some(mark) if letter == mark => quote = None,
                Some(mark) if letter == '\\' && letters.peek() == Some(&mark) => {
                    letters.next();
                    word.get_or_insert_default().push(mark);
                }
                None if letter == '"' || letter == '\'' => {
                    quote = Some(letter);
                    // An empty pair of quotation marks is a word too.
                    word.get_or_insert_default();
                }
                None if letter.is_whitespace() => words.extend(word.take()),
                _ => word.get_or_insert_default().push(letter),
            }
        }
        if quote.is_some() {
            return Err(EditError::new("missing closing quotation mark"));
        }
        words.extend(word);
        Ok(Self { words, at: 0 })
    }

    pub fn peek(&self) -> Option<&str> {
        self.words.get(self.at).map(String::as_str)
    }

    #[expect(
        clippy::should_implement_trait,
        reason = "`peek` and the other steps need the words themselves"
    )]
    pub fn next(&mut self) -> Option<String> {
        let word = self.words.get(self.at).cloned();
        self.at += usize::from(word.is_some());
        word
    }

    /// Returns the next word, or an error that names `what` if there is none.
    pub(super) fn expect_word(&mut self, what: &str) -> Result<String, EditError> {
        let word = self.next();
        word.ok_or_else(|| EditError::new(format!("{what} is missing")))
    }

    /// Consumes `word` if it comes next.
    pub(super) fn accept(&mut self, word: &str) -> bool {
        let is_it = self.peek() == Some(word);
        self.at += usize::from(is_it);
        is_it
    }

    /// If the next word ends in a colon, such as the score `100:`, consumes it and returns it
    /// without the colon.
    pub(super) fn take_label(&mut self) -> Option<String> {
        let head = self.peek()?.strip_suffix(':')?.to_owned();
        self.at += 1;
        Some(head)
    }

    /// If the next word is `NAME=VALUE` and the predicate `is` accepts the name, consumes it and
    /// returns both parts.
    pub(super) fn take_pair(&mut self, is: impl Fn(&str) -> bool) -> Option<(String, String)> {
        let (name, value) = self.peek()?.split_once('=').filter(|(name, _)| is(name))?;
        let pair = (name.to_owned(), value.to_owned());
        self.at += 1;
        Some(pair)
    }

    /// Reads words such as `$id=ID`, which set the element's XML attributes.
    pub(super) fn attributes(&mut self, attrs: &mut Attrs) {
        while let Some((name, value)) = self.take_pair(|name| name.starts_with('$')) {
            attrs.set(&name[1..], &value);
        }
    }

    /// Fails if any words are left.
    pub(super) fn expect_end(&self) -> Result<(), EditError> {
        match self.peek() {
            Some(word) => Err(EditError::new(format!("unexpected word `{word}`"))),
            None => Ok(()),
        }
    }
}

/// Formats a value, in quotation marks unless it is a plain word.
pub(super) fn quoted(value: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
    if !value.is_empty() && value.chars().all(is_plain) {
        value.to_owned()
    } else {
        format!("\"{}\"", value.replace('"', "\\\""))
    }
}

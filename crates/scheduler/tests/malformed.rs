//! Malformed documents cause no panic, and errors have a position.

use proptest::prelude::*;
use ringwright_scheduler::Cib;

const TEXT: &str = include_str!("data/everything.xml");

/// Parses a text and writes and parses the result again; an error must point into the text.
fn assert_no_panic(text: &str) {
    match Cib::parse("cib.xml", text) {
        Ok(parsed) => {
            let written = parsed.cib.to_xml();
            Cib::parse("written.xml", &written)
                .unwrap_or_else(|error| panic!("{error}\n{written}"));
        }
        Err(error) => {
            let lines: Vec<&str> = text.split('\n').collect();
            let line = lines.get(error.place.line as usize - 1);
            let line = line.unwrap_or_else(|| panic!("{error}: there is no such line"));
            let columns = line.chars().count() + 1;
            assert!(
                (1..=columns).contains(&(error.place.column as usize)),
                "{error}"
            );
        }
    }
}

#[test]
fn every_prefix_is_rejected() {
    for end in 0..TEXT.trim_end().len() {
        let text = &TEXT[..end];
        assert!(Cib::parse("cib.xml", text).is_err(), "{text}");
        assert_no_panic(text);
    }
}

#[test]
fn references_copy_a_million_elements_at_most() {
    // The references expand to slightly more than a million elements, which is just over the
    // reader's limit.
    let inner = "<expression attribute='a' operation='defined'/>".repeat(1000);
    let outer = "<rule id-ref='inner'/>".repeat(1000);
    let rules = [("inner", inner), ("outer", outer)]
        .map(|(id, parts)| {
            format!(
                "<rsc_location id='of-{id}' rsc='a'><rule id='{id}'>{parts}</rule></rsc_location>"
            )
        })
        .concat();
    let text = format!(
        "<cib><configuration><resources/><constraints>{rules}</constraints></configuration></cib>"
    );
    let error = Cib::parse("cib.xml", &text).expect_err("it is invalid");
    assert_eq!(error.code, "too-many-references");
}

#[test]
fn depth_and_width_are_bounded() {
    let deep = "<a>".repeat(101);
    let error = Cib::parse("cib.xml", &format!("<cib>{deep}")).expect_err("it is invalid");
    assert_eq!(error.code, "too-deep");
    let wide: Vec<String> = (0..201).map(|n| format!("a{n}=''")).collect();
    let wide = wide.join(" ");
    let error = Cib::parse("cib.xml", &format!("<cib {wide}/>")).expect_err("it is invalid");
    assert_eq!(error.code, "too-many-attributes");
}

/// Position and type of an edit: removal, duplication or insertion.
fn edits() -> impl Strategy<Value = Vec<(usize, usize, String)>> {
    let pieces = prop_oneof![
        Just(String::new()),
        "[<>/\"'=& a-z0-9;#-]{0,3}",
        Just("<!--".to_owned()),
        Just("id-ref=\"p-m\"".to_owned()),
        any::<char>().prop_map(String::from),
    ];
    prop::collection::vec((0..TEXT.len(), 0_usize..40, pieces), 1..5)
}

proptest! {
    #[test]
    fn edited_text_is_parsed_or_rejected_with_a_position(edits in edits()) {
        let mut bytes = TEXT.as_bytes().to_vec();
        for (at, len, piece) in edits {
            let at = at.min(bytes.len());
            let end = (at + len).min(bytes.len());
            bytes.splice(at..end, piece.into_bytes());
        }
        assert_no_panic(&String::from_utf8_lossy(&bytes));
    }

    #[test]
    fn moved_pieces_are_parsed_or_rejected(from in 0..TEXT.len(), len in 0_usize..400, to in 0..TEXT.len()) {
        let piece = TEXT.as_bytes()[from..(from + len).min(TEXT.len())].to_vec();
        let mut bytes = TEXT.as_bytes().to_vec();
        bytes.splice(to..to, piece);
        assert_no_panic(&String::from_utf8_lossy(&bytes));
    }
}

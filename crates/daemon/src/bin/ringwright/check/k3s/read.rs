//! Reads the options of k3s servers: from `config.yaml`, and from the unit into which the installer
//! writes them.

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use ringwright_conf::term::{Failure, File, unusable};
use ringwright_scheduler::cib::crm::{Words, statements};
use yaml_rust2::{Yaml, YamlLoader};

use crate::check::sanitized;

/// The files that contain a server's options.
const FILE_NAMES: [&str; 2] = ["config.yaml", "k3s.service"];

/// The options of a server.
#[derive(Debug, Default)]
pub(super) struct Server {
    /// The name of the server's file, by which findings refer to it.
    pub(super) name: String,
    /// The values of each option, by its long name. Those that take precedence come first.
    values: BTreeMap<String, Vec<String>>,
    /// True if the unit refers to an environment file that isn't available, so that the server may
    /// have more options.
    pub(super) has_more: bool,
}

/// Returns the given paths, with each directory replaced by the relevant files in it.
fn expand_directories(given: &[PathBuf]) -> Result<Vec<PathBuf>, Failure> {
    let mut files = Vec::new();
    for path in given {
        if path.is_dir() {
            files.extend(files_in_directory(path)?);
        } else {
            files.push(path.clone());
        }
    }
    Ok(files)
}

/// Returns the files to read in a directory. If it has a `config.yaml`, it belongs to one server,
/// and that server's files are returned. Otherwise returns all `*.yaml` and `*.service` in it, and
/// the servers' files one level below.
fn files_in_directory(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    let name = path.display().to_string();
    let own = |directory: &Path| {
        let files = FILE_NAMES.map(|name| directory.join(name)).into_iter();
        files.filter(|file| file.is_file()).collect::<Vec<_>>()
    };
    let mut files = own(path);
    if path.join(FILE_NAMES[0]).is_file() {
        return Ok(files);
    }
    files.clear();
    for entry in fs::read_dir(path).map_err(|error| unusable(&name, error))? {
        let entry = entry.map_err(|error| unusable(&name, error))?.path();
        let ending = entry.extension().and_then(|ending| ending.to_str());
        if entry.is_dir() {
            files.extend(own(&entry));
        } else if matches!(ending, Some("yaml" | "yml" | "service")) {
            files.push(entry);
        }
    }
    files.sort();
    if files.is_empty() {
        let why = "no *.yaml, no */config.yaml and no */k3s.service in this directory";
        return Err(unusable(&name, why));
    }
    Ok(files)
}

/// Reads the files in `config.yaml.d` beside `config.yaml`. Later ones take precedence.
fn drop_ins(path: &Path) -> Result<Vec<File>, Failure> {
    let entries = fs::read_dir(format!("{}.d", path.display()))
        .into_iter()
        .flatten()
        .flatten();
    let is_yaml = |path: &PathBuf| {
        path.extension()
            .is_some_and(|ending| ending == "yaml" || ending == "yml")
    };
    let mut paths: Vec<_> = entries.map(|entry| entry.path()).filter(is_yaml).collect();
    paths.sort();
    ringwright_conf::term::read(&paths)
}

/// Reads the servers' files. `config.yaml` and `k3s.service` in the same directory are one
/// server's.
pub(super) fn servers(given: &[PathBuf]) -> Result<Vec<Server>, Failure> {
    let mut servers: Vec<(Option<PathBuf>, Server)> = Vec::new();
    for file in ringwright_conf::term::read(&expand_directories(given)?)? {
        let path = Path::new(&file.name);
        let is_own = FILE_NAMES.iter().any(|own| path.ends_with(own));
        let directory = path.parent().filter(|_| is_own).map(Path::to_owned);
        let mut server = Server::read(&file)?;
        for more in drop_ins(path)? {
            server.add_all(Server::read(&more)?);
        }
        let same = |(other, _): &&mut (Option<PathBuf>, Server)| {
            directory.is_some() && *other == directory
        };
        match servers.iter_mut().find(same) {
            Some((_, first)) => first.add_all(server),
            None => servers.push((directory, server)),
        }
    }
    Ok(servers.into_iter().map(|(_, server)| server).collect())
}

impl Server {
    /// Reads one file, which is either a systemd unit or YAML.
    fn read(file: &File) -> Result<Self, Failure> {
        let refused = |why: &str| unusable(&file.name, why);
        let text = str::from_utf8(&file.bytes)
            .ok()
            .filter(|text| !text.contains('\0'));
        let text = text.ok_or_else(|| refused("not a k3s config.yaml: the file is binary"))?;
        let text = text.trim_start_matches('\u{feff}');
        let name = sanitized(&file.name);
        if text.lines().any(|line| line.trim() == "[Service]") {
            return Self::of_unit(&name, text, Path::new(&file.name));
        }
        let read = YamlLoader::load_from_str(text).map_err(|error| {
            refused(&format!(
                "not valid YAML: {}",
                sanitized(&error.to_string())
            ))
        })?;
        Self::of_yaml(name, read.first()).ok_or_else(|| refused("not a k3s config.yaml"))
    }

    /// Reads the options from a parsed `config.yaml`. Returns `None` for YAML of another kind: the
    /// options of k3s are single words with plain values or lists.
    pub(super) fn of_yaml(name: String, read: Option<&Yaml>) -> Option<Self> {
        let mut server = Self {
            name,
            ..Self::default()
        };
        let options = match read {
            None | Some(Yaml::Null) => return Some(server),
            Some(read) => read.as_hash()?,
        };
        for (key, value) in options {
            let key = key
                .as_str()
                .filter(|key| !key.contains(char::is_whitespace) && *key != "apiVersion")?;
            let values = match value {
                Yaml::Hash(_) => return None,
                Yaml::Array(values) => values.iter().filter_map(scalar_text).collect(),
                value => Vec::from_iter(scalar_text(value)),
            };
            // `key+` appends to the value of another file.
            for value in values {
                server.add(key.trim_end_matches('+'), &value);
            }
        }
        Some(server)
    }

    /// Reads the options from a systemd unit: the command line of `ExecStart`, and `K3S_*`
    /// variables from the unit and its environment file.
    fn of_unit(name: &str, text: &str, path: &Path) -> Result<Self, Failure> {
        let refused = |error| unusable(name, error);
        let mut server = Self {
            name: name.to_owned(),
            ..Self::default()
        };
        let (mut command, mut more) = (String::new(), Vec::new());
        for statement in statements(text) {
            match statement
                .text
                .split_once('=')
                .map(|(key, value)| (key.trim(), value.trim()))
            {
                Some(("ExecStart", value)) if !value.is_empty() => value.clone_into(&mut command),
                Some(("Environment", value)) => more.push(value.to_owned()),
                Some(("EnvironmentFile", _)) => server.has_more = true,
                _ => {}
            }
        }
        let mut words = Words::parse(&command).map_err(refused)?;
        if !words.next().is_some_and(|program| program.ends_with("k3s"))
            || words.peek() == Some("agent")
        {
            return Err(unusable(name, "this unit doesn't start a k3s server"));
        }
        server.add_flags(words);
        let beside = PathBuf::from(format!("{}.env", path.display()));
        if beside.is_file() {
            server.has_more = false;
            let files = ringwright_conf::term::read(&[beside])?;
            more.extend(
                files
                    .iter()
                    .map(|file| String::from_utf8_lossy(&file.bytes).into_owned()),
            );
        }
        for text in more {
            server.add_variables(Words::parse(&text).map_err(refused)?);
        }
        Ok(server)
    }

    /// Adds `--key value`, `--key=value` and `--key`.
    fn add_flags(&mut self, mut words: Words) {
        while let Some(word) = words.next() {
            let Some(flag) = word.strip_prefix('-') else {
                continue;
            };
            let flag = flag.trim_start_matches('-');
            if let Some((key, value)) = flag.split_once('=') {
                self.add(key, value);
            } else if words.peek().is_some_and(|next| !next.starts_with('-')) {
                self.add(flag, &words.next().unwrap_or_default());
            } else {
                self.add(flag, "true");
            }
        }
    }

    /// Adds `K3S_KEY=value` for the options that have no value yet.
    fn add_variables(&mut self, mut words: Words) {
        while let Some(word) = words.next() {
            let Some((name, value)) = word
                .strip_prefix("K3S_")
                .and_then(|word| word.split_once('='))
            else {
                continue;
            };
            let key = name.to_lowercase().replace('_', "-");
            if !self.values.contains_key(long_option_name(&key)) {
                self.add(&key, value);
            }
        }
    }

    /// Adds a value, or a comma-separated list of values, to an option.
    fn add(&mut self, key: &str, value: &str) {
        let key = long_option_name(key);
        if value.is_empty() {
            return;
        }
        let values = self.values.entry(key.to_owned()).or_default();
        if is_secret(key) {
            return values.push(value.to_owned());
        }
        // k3s splits lists at commas.
        let parts = value
            .split(',')
            .map(str::trim)
            .filter(|part| !part.is_empty());
        values.extend(parts.map(canonical_address));
    }

    /// Adds the options of the unit or of a drop-in file, which take precedence over those of
    /// `config.yaml`.
    fn add_all(&mut self, other: Self) {
        for (key, values) in other.values {
            self.values.entry(key).or_default().splice(..0, values);
        }
        self.has_more |= other.has_more;
    }

    /// Returns all values of an option.
    pub(super) fn all(&self, key: &str) -> &[String] {
        self.values.get(key).map_or(&[], Vec::as_slice)
    }

    /// Returns the value of an option that takes precedence.
    pub(super) fn first(&self, key: &str) -> Option<&str> {
        self.all(key).first().map(String::as_str)
    }

    /// Returns true if `value` is among the values of an option.
    pub(super) fn has(&self, key: &str, value: &str) -> bool {
        self.all(key).iter().any(|one| one == value)
    }

    /// Returns true if a boolean option is on.
    pub(super) fn is_enabled(&self, key: &str) -> bool {
        self.first(key)
            .is_some_and(|value| value.eq_ignore_ascii_case("true") || value == "1")
    }
}

/// Returns true for options whose values must not be printed.
pub(super) fn is_secret(key: &str) -> bool {
    key.ends_with("token") || key == "datastore-endpoint"
}

/// Returns the long name of an option.
fn long_option_name(key: &str) -> &str {
    match key {
        "t" => "token",
        "s" | "url" => "server",
        "i" => "node-ip",
        key => key,
    }
}

/// Returns the canonical form of an address; other text is unchanged.
pub(super) fn canonical_address(text: &str) -> String {
    text.parse::<IpAddr>()
        .map_or_else(|_| text.to_owned(), |address| address.to_string())
}

/// Returns a YAML scalar as text; `None` for anything else.
fn scalar_text(value: &Yaml) -> Option<String> {
    match value {
        Yaml::String(text) | Yaml::Real(text) => Some(text.clone()),
        Yaml::Integer(number) => Some(number.to_string()),
        Yaml::Boolean(is) => Some(is.to_string()),
        _ => None,
    }
}

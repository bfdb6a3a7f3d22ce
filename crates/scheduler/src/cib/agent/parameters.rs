//! Checks the parameters of a resource against its agent's description, so that mistakes are found
//! before the resource is created.

use std::collections::BTreeMap;
use std::fmt;

use super::meta_data::{MetaData, Parameter};
use crate::cib::value::{Strictness, parse_bool, parse_duration};

/// A parameter that the agent doesn't accept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidParameter {
    /// The parameter's name.
    pub parameter: String,
    /// The reason.
    pub reason: InvalidReason,
}

/// Why a parameter is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InvalidReason {
    /// The agent has no parameter with this name.
    Unknown {
        /// A parameter with a similar name.
        similar: Option<String>,
    },
    /// A required parameter is missing.
    Missing,
    /// The value is not valid for the parameter.
    Value {
        /// The value.
        value: String,
        /// A description of the values that are allowed.
        expected: String,
    },
}

impl fmt::Display for InvalidParameter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.parameter;
        match &self.reason {
            InvalidReason::Unknown { similar: None } => {
                write!(f, "{name}: the agent has no such parameter")
            }
            InvalidReason::Unknown {
                similar: Some(similar),
            } => write!(
                f,
                "{name}: the agent has no such parameter; did you mean {similar}?"
            ),
            InvalidReason::Missing => write!(f, "{name}: required by the agent"),
            InvalidReason::Value { value, expected } => {
                write!(f, "{name}={value}: expected {expected}")
            }
        }
    }
}

impl MetaData {
    /// Returns all invalid parameters, ordered by name, followed by those that are missing.
    #[must_use]
    pub fn invalid_parameters(
        &self,
        parameters: &BTreeMap<String, String>,
    ) -> Vec<InvalidParameter> {
        let known = |name: &str| self.parameters.iter().find(|p| p.name == name);
        let given = parameters.iter().filter_map(|(name, value)| {
            let reason = match known(name) {
                Some(parameter) => invalid_value(parameter, value)?,
                // The shell library that all agents include reads these parameters, so the agents
                // don't list them.
                None if ["OCF_CHECK_LEVEL", "trace_dir", "trace_file", "trace_ra"]
                    .contains(&name.as_str()) =>
                {
                    return None;
                }
                None => InvalidReason::Unknown {
                    similar: self.similar(name),
                },
            };
            let parameter = name.clone();
            Some(InvalidParameter { parameter, reason })
        });
        let is_given = |p: &Parameter| {
            let old = p.replaces.as_ref();
            parameters.contains_key(&p.name) || old.is_some_and(|old| parameters.contains_key(old))
        };
        let is_old = |p: &Parameter| {
            let mut all = self.parameters.iter();
            all.any(|new| new.replaces.as_ref() == Some(&p.name))
        };
        let missing = self
            .parameters
            .iter()
            .filter(|p| p.required && p.default.as_deref().is_none_or(str::is_empty))
            .filter(|p| !is_given(p) && !is_old(p));
        let missing = missing.map(|p| InvalidParameter {
            parameter: p.name.clone(),
            reason: InvalidReason::Missing,
        });
        given.chain(missing).collect()
    }

    fn similar(&self, name: &str) -> Option<String> {
        let names = self.parameters.iter().map(|p| &p.name);
        let near = names.map(|known| (strsim::levenshtein(known, name), known));
        let nearest = near.min().filter(|(distance, _)| *distance <= 2);
        nearest.map(|(_, known)| known.clone())
    }
}

/// Returns the reason why `value` doesn't fit the parameter's type, or `None` if it does.
///
/// Agents often declare wrong types, so there are two exceptions. If the agent's own default
/// doesn't fit (`5s` for an `integer`), every value is accepted. A word that occurs in the
/// parameter's description (`safe` for a `boolean`) is accepted too.
fn invalid_value(parameter: &Parameter, value: &str) -> Option<InvalidReason> {
    let default = parameter.default.as_deref().unwrap_or_default();
    let expected = expected_form(parameter, value)?;
    let mut words = parameter
        .long
        .split(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
    (expected_form(parameter, default).is_none() && !words.any(|word| word == value)).then(|| {
        InvalidReason::Value {
            value: value.to_owned(),
            expected,
        }
    })
}

/// Returns the form that the parameter's type expects, if the value doesn't have it.
fn expected_form(parameter: &Parameter, value: &str) -> Option<String> {
    let (fits, expected) = match parameter.content.as_str() {
        "integer" => (value.parse::<i64>().is_ok(), "a whole number".to_owned()),
        "boolean" => (parse_bool(value).is_some(), "true or false".to_owned()),
        "time" | "timeout" => (
            parse_duration(value, Strictness::Documented).is_some(),
            "a time such as 20s".to_owned(),
        ),
        "select" if !parameter.options.is_empty() => (
            parameter.options.iter().any(|option| option == value),
            format!("one of {}", parameter.options.join(", ")),
        ),
        _ => return None,
    };
    (!fits && !value.is_empty()).then_some(expected)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invalid_parameters(parameters: &[(&str, &str)]) -> Vec<String> {
        let parameter = |name: &str, content: &str, required| Parameter {
            name: name.into(),
            content: content.into(),
            required,
            options: vec!["a".into(), "b".into()],
            ..Parameter::default()
        };
        let agent = MetaData {
            parameters: vec![
                parameter("ip", "string", true),
                parameter("count", "integer", false),
                parameter("quiet", "boolean", false),
                parameter("mode", "select", false),
                parameter("delay", "time", false),
                Parameter {
                    default: Some("5s".into()),
                    ..parameter("dampen", "integer", false)
                },
            ],
            ..MetaData::default()
        };
        let pairs = parameters.iter();
        let pairs = pairs.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let invalid_parameters = agent.invalid_parameters(&pairs.collect());
        invalid_parameters.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn valid_parameters_pass() {
        let good = [
            ("ip", "x"),
            ("count", "-3"),
            ("quiet", "Yes"),
            ("mode", "b"),
            ("delay", "5m"),
            ("dampen", "7s"),
        ];
        assert!(invalid_parameters(&good).is_empty());
        assert!(
            invalid_parameters(&[("ip", ""), ("count", ""), ("OCF_CHECK_LEVEL", "10")]).is_empty()
        );
    }

    /// Fence agents require `ip` and `ipaddr`, which are one parameter.
    #[test]
    fn new_names_replace_obsolete_ones() {
        let parameter = |name: &str, replaces: Option<&str>| Parameter {
            name: name.into(),
            required: true,
            replaces: replaces.map(str::to_owned),
            ..Parameter::default()
        };
        let agent = MetaData {
            parameters: vec![parameter("ip", Some("ipaddr")), parameter("ipaddr", None)],
            ..MetaData::default()
        };
        let missing = |given: &[&str]| {
            let given = given
                .iter()
                .map(|name| ((*name).to_owned(), "x".to_owned()));
            let invalid_parameters = agent.invalid_parameters(&given.collect());
            invalid_parameters
                .into_iter()
                .map(|invalid| invalid.parameter)
                .collect::<Vec<_>>()
        };
        assert!(missing(&["ip"]).is_empty() && missing(&["ipaddr"]).is_empty());
        assert_eq!(missing(&[]), ["ip"]);
    }

    #[test]
    fn errors_state_the_expected_value() {
        let bad = [
            ("cuont", "1"),
            ("count", "x"),
            ("mode", "c"),
            ("quiet", "maybe"),
            ("zzz", ""),
        ];
        let expected = [
            "count=x: expected a whole number",
            "cuont: the agent has no such parameter; did you mean count?",
            "mode=c: expected one of a, b",
            "quiet=maybe: expected true or false",
            "zzz: the agent has no such parameter",
            "ip: required by the agent",
        ];
        assert_eq!(invalid_parameters(&bad), expected);
    }
}

//! Finds the secrets in a CIB, and makes a copy that only has what decides where resources run.

use std::fmt::Write as _;

use roxmltree::{Document, Node};

use crate::collect::secrets::{PLACEHOLDER, Secrets};

/// Elements that don't affect the placement, and that may have any secret.
const LEFT_OUT: [&str; 2] = ["alerts", "acls"];
/// Attributes with free text or command lines.
const FREE_TEXT: [&str; 4] = ["description", "options", "run-command", "exit-reason"];

/// Adds the values of the parameters that are named like secrets, or that an agent has marked as
/// private.
pub(crate) fn learn_secrets(xml: &str, secrets: &mut Secrets) {
    let Ok(cib) = Document::parse(xml) else {
        return;
    };
    let private: Vec<&str> = cib
        .descendants()
        .filter_map(|it| it.attribute("op-secure-params"))
        .flat_map(str::split_whitespace)
        .collect();
    for (name, value) in cib
        .descendants()
        .filter_map(|it| it.attribute("name").zip(it.attribute("value")))
    {
        // Pacemaker counts `user` as private unless the agent has its own list. Removing every
        // `root` would spoil the logs.
        if name != "user" && private.contains(&name) {
            secrets.add(value);
        }
        secrets.add_setting(name, value);
    }
}

/// Returns a CIB without its resources' parameters and without secrets; `None` if the text is no
/// XML.
pub(crate) fn without_parameters(xml: &str, secrets: &Secrets) -> Option<String> {
    let mut text = String::new();
    write(
        &mut text,
        Document::parse(xml).ok()?.root_element(),
        secrets,
    );
    Some(text)
}

fn write(text: &mut String, element: Node<'_, '_>, secrets: &Secrets) {
    let is_in = |tag| element.ancestors().any(|it| it.has_tag_name(tag));
    // Rules depend on the attributes of nodes.
    let is_parameter = element.has_tag_name("nvpair")
        && is_in("instance_attributes")
        && !is_in("nodes")
        && !is_in("status");
    let (tag, indent) = (element.tag_name().name(), element.ancestors().count() - 2);
    let _ = write!(text, "{:indent$}<{tag}", "");
    // A weak password could be found from a digest of the parameters.
    for attribute in element
        .attributes()
        .filter(|it| !it.name().ends_with("digest"))
    {
        let name = attribute.name();
        let is_digest = element
            .attribute("name")
            .is_some_and(|it| it.starts_with("#digests"));
        let value = if FREE_TEXT.contains(&name) || name == "value" && (is_parameter || is_digest) {
            PLACEHOLDER.into()
        } else {
            secrets.remove_from(attribute.value())
        };
        let _ = write!(
            text,
            r#" {name}="{}""#,
            value
                .trim_end()
                .replace('&', "&amp;")
                .replace('<', "&lt;")
                .replace('"', "&quot;")
        );
    }
    if element.first_element_child().is_none() {
        return text.push_str("/>\n");
    }
    text.push_str(">\n");
    for child in element
        .children()
        .filter(|it| it.is_element() && !LEFT_OUT.contains(&it.tag_name().name()))
    {
        write(text, child, secrets);
    }
    let _ = writeln!(text, "{:indent$}</{tag}>", "");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marked_values_are_removed_everywhere_and_parameters_from_the_copy() {
        let xml = r#"<cib><resources><primitive id="db" description="hunter1"><instance_attributes>
            <nvpair name="passwd" value="hunter&amp;2"/><nvpair name="pin" value="hunter3"/><nvpair name="dsn" value="hunter4"/>
            <nvpair name="community" value="ring"/><nvpair name="url" value="http://me:hunter5@web"/></instance_attributes>
            <meta_attributes><nvpair name="target-role" value="Stopped"/></meta_attributes></primitive></resources><!-- hunter6 -->
            <status><lrm_rsc_op op-secure-params=" pin " op-digest="hunter7"/></status></cib>"#;
        let mut secrets = Secrets::default();
        learn_secrets(xml, &mut secrets);
        let copy = without_parameters(xml, &secrets).unwrap();
        assert!(
            !copy.contains("hunter") && copy.contains("Stopped") && Document::parse(&copy).is_ok(),
            "{copy}"
        );
        let log =
            secrets.remove_from("xhunter&2 hunter&amp;2 hunter%262 hunter3 hunter5 'ring' string");
        assert!(
            !log.contains("hunter") && log.ends_with("'(removed)' string\n"),
            "{log}"
        );
    }
}

//! Formats the alerts of a configuration for `ringwright alert config`, in the layout of
//! `pcs alert config`.

use std::fmt::Write;

use anstyle::Style;
use ringwright_scheduler::cib::{Cib, Element};

const TITLE: Style = Style::new().bold();

/// Formats the output of `ringwright alert config`.
pub(crate) fn alerts(cib: &Cib) -> String {
    let mut text = format!("{TITLE}Alerts:{TITLE:#}\n");
    let alerts = cib.alerts.iter().flat_map(|alerts| alerts.named("alert"));
    for alert in alerts {
        add(&mut text, 1, "Alert", "path", alert);
        let mut recipients = alert.named("recipient").peekable();
        if recipients.peek().is_some() {
            text += "  Recipients:\n";
        }
        recipients.for_each(|it| add(&mut text, 3, "Recipient", "value", it));
    }
    if text.lines().count() == 1 {
        text += " No alerts defined\n";
    }
    text
}

/// Appends an alert or a recipient, indented by `depth` spaces. `key` is the attribute to show
/// beside its id.
fn add(text: &mut String, depth: usize, title: &str, key: &str, element: &Element) {
    let get = |name| element.attrs.get(name);
    let (id, value) = (element.attrs.id(), get(key).unwrap_or_default());
    let _ = writeln!(text, "{:depth$}{title}: {id} ({key}={value})", "");
    if let Some(description) = get("description") {
        let _ = writeln!(text, "{:depth$} Description: {description}", "");
    }
    for (kind, title) in [
        ("instance_attributes", "Options"),
        ("meta_attributes", "Meta options"),
    ] {
        let pairs = element.named(kind).flat_map(|set| set.named("nvpair"));
        let pair = |it: &Element| {
            Some(format!(
                "{}={}",
                it.attrs.get("name")?,
                it.attrs.get("value")?
            ))
        };
        let pairs: Vec<String> = pairs.filter_map(pair).collect();
        if !pairs.is_empty() {
            let _ = writeln!(text, "{:depth$} {title}: {}", "", pairs.join(" "));
        }
    }
}

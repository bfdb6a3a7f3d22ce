//! Adds and deletes ticket constraints, with the syntax of `pcs constraint ticket`. Such a
//! constraint lets a resource run only while the cluster has been granted a ticket, which is how
//! Pacemaker coordinates several sites.

use super::constraint::{add, delete_constraints_of};
use super::pairs::take_options;
use super::rule::role;
use super::set::{self, SetOptions};
use super::{EditResult, find, refuse};
use crate::cib::{Cib, Constraint, Ticket};

/// Adds a ticket constraint: `add TICKET [ROLE] RESOURCE [NAME=VALUE…]`, or sets.
pub fn ticket(cib: &mut Cib, words: &[&str], force: bool) -> EditResult {
    match words {
        ["set", ..] => {
            let known = SetOptions {
                set: &["role"],
                constraint: &["id", "ticket", "loss-policy"],
            };
            let (sets, options) = set::read(cib, words, &known)?;
            set::check(&options)?;
            let Some((_, name)) = options.iter().find(|(name, _)| name == "ticket") else {
                return refuse("expected `setoptions ticket=TICKET` at the end");
            };
            check_name(name)?;
            let made = Ticket {
                sets,
                ..Ticket::default()
            };
            let made = Constraint::Ticket(made.set("ticket", name));
            add(cib, made, &options, "ticket", force)
        }
        ["remove" | "delete", ticket, id] => delete_constraints_of(cib, &[id], |constraint| {
            matches!(constraint, Constraint::Ticket(_))
                && constraint.attrs().get("ticket") == Some(ticket)
        }),
        ["add", ticket, words @ ..] => {
            check_name(ticket)?;
            let mut words = words.to_vec();
            let options = take_options(&mut words, &["id", "loss-policy"])?;
            set::check(&options)?;
            let (role, id) = match words[..] {
                [id] => (None, id),
                [word, id] => (Some(role(word)?), id),
                _ => return refuse("expected add TICKET [ROLE] RESOURCE"),
            };
            find::check_constraint_target(cib, id, force)?;
            let mut made = Ticket::new(id, ticket);
            let mut base_id = format!("ticket-{ticket}-{id}");
            if let Some(role) = role {
                made = made.set("rsc-role", role);
                base_id = format!("{base_id}-{role}");
            }
            add(cib, Constraint::Ticket(made), &options, &base_id, force)
        }
        _ => refuse(
            "expected add TICKET [ROLE] RESOURCE, set RESOURCE… setoptions ticket=TICKET, or delete TICKET RESOURCE",
        ),
    }
}

/// Checks a ticket's name like booth, which grants tickets.
fn check_name(name: &str) -> EditResult {
    let allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
    if (1..=63).contains(&name.len()) && name.chars().all(allowed) {
        return Ok(());
    }
    refuse(format!(
        "`{name}` is not a ticket name; expected up to 63 letters, digits and `-`"
    ))
}

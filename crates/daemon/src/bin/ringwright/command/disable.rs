//! The options `--safe` and `--simulate` of `ringwright resource disable`. They run the scheduler
//! on a copy of the configuration, to see which other resources would be affected.

use std::io::Write;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::edit::{resource, tag};
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::{Options, Verb, place};

use crate::configuration::Configuration;

#[derive(Debug, Args)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(super) struct SafetyOptions {
    /// Refuse if other resources would be stopped, moved or demoted
    #[arg(long)]
    safe: bool,
    /// With --safe, allow others to move or restart
    #[arg(long, requires = "safe")]
    no_strict: bool,
    /// Only print the other resources that would be stopped, moved or demoted
    #[arg(long, conflicts_with = "safe")]
    simulate: bool,
    /// Accepted for compatibility with pcs: only ids are printed anyway
    #[arg(long)]
    brief: bool,
}

impl SafetyOptions {
    /// Returns true if the resources should now be disabled, and false after `--simulate`, which
    /// only prints the affected resources. Fails if `--safe` finds that others would be affected.
    pub(super) fn should_proceed(
        &self,
        configuration: &Configuration,
        ids: &[String],
    ) -> Result<bool, Failure> {
        if !self.simulate && !self.safe {
            return Ok(true);
        }
        let affected = self.affected_resources(configuration, ids)?;
        if self.simulate {
            let mut out = anstream::stdout().lock();
            affected.iter().try_for_each(|id| writeln!(out, "{id}"))?;
        } else if !affected.is_empty() {
            return Err(Failure::new(format!(
                "nothing was disabled, as that would affect {}",
                affected.join(", ")
            )));
        }
        Ok(self.safe)
    }

    /// Returns the other resources that would stop, move or be demoted if `ids` were disabled.
    fn affected_resources(
        &self,
        configuration: &Configuration,
        ids: &[String],
    ) -> Result<Vec<String>, Failure> {
        let mut cib = configuration.read_for_scheduler()?;
        let ids = tag::resolved(&cib, ids);
        ids.iter()
            .try_for_each(|id| resource::set_disabled(&mut cib, id, true))?;
        let meant: Vec<_> = ids
            .iter()
            .flat_map(|id| resource::inside(&cib, id))
            .collect();
        let placed = place(&cib, &Options::default()).map_err(Failure::new)?;
        let counts = |verb| match verb {
            Verb::Stop | Verb::Demote => true,
            Verb::Start | Verb::Promote => false,
            _ => !self.no_strict,
        };
        let changes = placed.changes.iter().filter(|it| counts(it.verb));
        let others = changes
            .map(|it| base_id(&it.resource))
            .filter(|id| !meant.contains(id));
        let mut others: Vec<_> = others.map(str::to_owned).collect();
        others.dedup();
        Ok(others)
    }
}

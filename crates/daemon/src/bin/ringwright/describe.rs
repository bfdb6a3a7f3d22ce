//! Reads the metadata of an agent on this host: its parameters, and its operations with their
//! recommended timeouts.
//!
//! `resource create`, `update` and `describe` use the metadata to check parameters and to fill in
//! defaults.

use ringwright_conf::term::Failure;
use ringwright_daemon::linux::LinuxExecutor;
use ringwright_daemon::linux::agent::Paths;
use ringwright_scheduler::cib::agent::{Agent, Class, MetaData};

/// Returns the metadata of an agent. OCF and fence agents are run to get it. All systemd units
/// share one fixed description, and so do all init scripts. With `force`, an agent that fails gives
/// `None` in place of an error.
pub(crate) fn describe(agent: &Agent, force: bool) -> Result<Option<MetaData>, Failure> {
    match agent.class {
        Class::Ocf | Class::Stonith => {}
        Class::Service if Paths::default().init.join(&agent.kind).is_file() => {
            return Ok(Some(MetaData::of_init_script()));
        }
        Class::Lsb => return Ok(Some(MetaData::of_init_script())),
        Class::Systemd | Class::Service => return Ok(Some(MetaData::of_unit())),
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    match runtime.block_on(LinuxExecutor::default().describe(agent)) {
        Ok(described) => Ok(Some(described)),
        Err(_) if force => Ok(None),
        Err(error) => Err(Failure::new(format!(
            "{agent}: {error}; --force adds the resource anyway"
        ))),
    }
}

//! What an agent on this host says of itself.

use ringwright_cib::agent::{Agent, Class, MetaData};
use ringwright_linux::LinuxExecutor;
use ringwright_linux::agent::Paths;
use ringwright_term::Failure;

/// Reads the metadata of an OCF or fence agent on this host. Units and init scripts have the same for all.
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

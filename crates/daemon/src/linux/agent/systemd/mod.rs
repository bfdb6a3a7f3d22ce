//! Runs resources of the class `systemd`: starts, stops and checks their units.
//!
//! `bus` makes the calls to systemd. While the cluster runs a unit, a drop-in (`drop_in`) keeps
//! systemd from restarting the unit or stopping it on its own.

mod bus;
mod drop_in;

use std::time::Duration;

use ringwright_node::unstable::manager::resource::{
    Action, Execution, ExitCode, Operation, Outcome,
};
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use self::bus::{Refusal, Systemd, Unit};
use self::drop_in::DropIn;
use super::blocking::on_disk;
use super::outcome::not_supported;
use super::paths::Paths;

/// Time for which a service must run before its start counts, as under Pacemaker. systemd calls
/// most services started as soon as their process exists, and one that then dies of its
/// configuration would be restarted on the same node for ever.
const PROBATION: Duration = Duration::from_secs(2);

/// The suffixes of unit names. Any other dot, as in `php8.2-fpm`, is part of a service's name.
const UNIT_TYPES: [&str; 11] = [
    "automount",
    "device",
    "mount",
    "path",
    "scope",
    "service",
    "slice",
    "socket",
    "swap",
    "target",
    "timer",
];

/// Carries out one action on a unit.
pub(crate) async fn execute(paths: &Paths, action: &Action) -> Outcome {
    if !matches!(
        action.operation,
        Operation::Start | Operation::Stop | Operation::Monitor
    ) {
        return not_supported(action.operation, "a systemd unit");
    }
    let bus = paths.systemd.with_file_name("dbus/system_bus_socket");
    for (path, reason) in [
        (
            paths.systemd.join("system"),
            "systemd is not running on this host",
        ),
        (
            bus.clone(),
            "this host has no system bus, over which systemd is called: install dbus",
        ),
    ] {
        if !on_disk(move || path.exists()).await {
            return Outcome::failed(Execution::NotInstalled, ExitCode::NotInstalled, reason);
        }
    }
    let (begun, name) = (Instant::now(), unit_name(&action.agent.kind));
    let mut systemd = Systemd::at(&bus);
    let work = async {
        let unit = systemd.unit(&name).await?;
        let drop_in = DropIn::of(paths, &unit.id);
        match action.operation {
            Operation::Start => start(&mut systemd, unit, &drop_in).await,
            Operation::Stop => stop(&mut systemd, &unit, &drop_in).await,
            _ => monitor(&mut systemd, unit, (!action.is_probe()).then_some(&drop_in)).await,
        }
    };
    let outcome = match timeout(action.timeout, Box::pin(work)).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(refusal)) if refusal.is_denial() => {
            Outcome::done(ExitCode::InsufficientPrivileges).because(&refusal.to_string())
        }
        // A refusal by systemd says nothing about the health of the machine, so the machine must
        // not be fenced for it.
        Ok(Err(refusal)) => {
            Outcome::failed(Execution::Error, ExitCode::Error, &refusal.to_string())
        }
        Err(_) => {
            let reason = format!("{} after {:?}", systemd.awaited(), action.timeout);
            Outcome::failed(Execution::TimedOut, ExitCode::Error, &reason)
        }
    };
    Outcome {
        took: begun.elapsed(),
        ..outcome
    }
}

/// Returns the full name of a unit, adding `.service` if the name has no suffix of a unit type.
fn unit_name(name: &str) -> String {
    match name.rsplit_once('.') {
        Some((_, suffix)) if UNIT_TYPES.contains(&suffix) => name.to_owned(),
        _ => format!("{name}.service"),
    }
}

/// Starts a unit, and waits until it has run for [`PROBATION`].
async fn start(systemd: &mut Systemd, unit: Unit, drop_in: &DropIn) -> Result<Outcome, Refusal> {
    let id = &unit.id;
    let unusable = match unit.load_state.as_str() {
        "loaded" => None,
        "not-found" => Some(format!("this host has no unit {id}")),
        state => Some(format!("{id} can't be loaded: it is {state}")),
    };
    if let Some(reason) = unusable {
        return Ok(Outcome::done(ExitCode::NotInstalled).because(&reason));
    }
    take_charge(systemd, drop_in).await;
    // Without this, earlier starts by the cluster would count towards systemd's own start limit.
    // systemd refuses the call for a unit that it has unloaded, which is harmless.
    let _ = systemd.reset_failed(id).await;
    systemd.queue("StartUnit", id, "replace").await?;
    let mut started = systemd.wait_until_settled(id).await?;
    if started.is_active() && started.sub_state == "running" && !unit.is_active() {
        sleep(PROBATION).await;
        started = systemd.wait_until_settled(id).await?;
    }
    if started.is_active() {
        return Ok(Outcome::done(ExitCode::Ok));
    }
    let mut reason = systemd.why_inactive(&started).await;
    // systemd unloads an inactive unit at once, and so can't tell which of the two has happened.
    if started.sub_state == "dead" {
        reason += ": it has ended, or a condition of its start is not met";
    }
    Ok(Outcome::done(ExitCode::Error).because(&reason))
}

/// Removes a unit's drop-in, stops the unit, and waits until it is inactive.
async fn stop(systemd: &mut Systemd, unit: &Unit, drop_in: &DropIn) -> Result<Outcome, Refusal> {
    // A restart of the daemon also restarts the units that require it. That job would run as soon
    // as the drop-in is gone, so a stop takes its place first. A refusal shows again below.
    if !unit.is_settled() {
        let _ = systemd.queue("StopUnit", &unit.id, "replace").await;
    }
    // The drop-in must go first. While the daemon or the host is being stopped, it makes the unit's
    // stop wait for the cluster, which in turn waits for the unit.
    let is_released = match drop_in.remove().await {
        Ok(false) => true,
        Ok(true) => systemd.reload().await.is_ok(),
        Err(_) => false,
    };
    if unit.is_settled() && !unit.is_active() {
        return Ok(Outcome::done(ExitCode::Ok));
    }
    // If the drop-in is still in effect, the stop has to ignore the order that it imposes.
    let mode = if is_released {
        "replace"
    } else {
        "ignore-dependencies"
    };
    match systemd.queue("StopUnit", &unit.id, mode).await {
        // During a shutdown, systemd may refuse to replace the stop that it has queued itself.
        Err(refusal) if systemd.unit(&unit.id).await?.is_running() => return Err(refusal),
        _ => {}
    }
    if systemd.wait_until_settled(&unit.id).await?.is_active() {
        let reason = format!("{} is still active", unit.id);
        return Ok(Outcome::done(ExitCode::Error).because(&reason));
    }
    Ok(Outcome::done(ExitCode::Ok))
}

/// Checks whether a unit is active. With `drop_in`, an active unit also gets its drop-in, in case
/// the cluster did not start it itself.
async fn monitor(
    systemd: &mut Systemd,
    mut unit: Unit,
    drop_in: Option<&DropIn>,
) -> Result<Outcome, Refusal> {
    // A stop that is merely queued, as in a shutdown, changes nothing yet.
    if unit.is_changing() || !unit.is_active() && !unit.is_settled() {
        unit = systemd.wait_until_settled(&unit.id).await?;
    }
    if !unit.is_active() {
        return Ok(Outcome::done(ExitCode::NotRunning).because(&systemd.why_inactive(&unit).await));
    }
    if let Some(drop_in) = drop_in {
        take_charge(systemd, drop_in).await;
    }
    Ok(Outcome::done(ExitCode::Ok))
}

/// Writes the drop-in. Without it the unit still runs, so a failure is only logged.
async fn take_charge(systemd: &mut Systemd, drop_in: &DropIn) {
    let loaded = match drop_in.write().await {
        Ok(false) => Ok(()),
        Ok(true) => load(systemd, drop_in).await.map_err(|it| it.to_string()),
        Err(error) => Err(error.to_string()),
    };
    if let Err(why) = loaded {
        warn!(
            "{drop_in}: {why}; systemd may restart this unit unnoticed, and stop it too early at a shutdown"
        );
    }
}

/// Puts a drop-in into effect.
async fn load(systemd: &mut Systemd, drop_in: &DropIn) -> Result<(), Refusal> {
    systemd.reload().await?;
    match drop_in.needed_unit() {
        // The mode `replace` would cancel a stop of that unit that has already been ordered.
        Some(unit) => systemd.queue("StartUnit", unit, "fail").await,
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dot_only_begins_a_suffix_that_systemd_knows() {
        let names = [
            "nginx",
            "php8.2-fpm",
            "postgresql@15-main",
            "srv.mount",
            "a.b.timer",
        ]
        .map(unit_name);
        let expected =
            "nginx.service php8.2-fpm.service postgresql@15-main.service srv.mount a.b.timer";
        assert_eq!(names.join(" "), expected);
    }
}

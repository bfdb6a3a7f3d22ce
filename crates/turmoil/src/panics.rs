//! Notices every panic on a simulated host. tokio catches the panic of a task and only prints it,
//! so this needs the panic hook.

use std::io::{Write, stderr};
use std::panic::{self, PanicHookInfo};
use std::sync::Once;

use ringwright_runtime::observer;

use crate::recorder;
use crate::system::{PANIC_ENDS_RUNTIME, System};

/// Adds our hook in front of the process's panic hook, once.
pub(crate) fn install_hook() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let earlier = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let text = describe(info);
            // A test by hand may be about the panic of a state, which a replica survives. A search
            // fails on such a panic too.
            if let Some(system) = System::current().filter(|_| !observer::is_catching()) {
                system.note_panic(&text);
            }
            // A search repeats a failure dozens of times, and its report has the message.
            let is_quiet = recorder::with(|recorder| {
                // If tokio itself panics in a task after the failure, the process may abort before
                // the report.
                if let Some((_, failure)) = &recorder.failure
                    && PANIC_ENDS_RUNTIME
                    && tokio::task::try_id().is_some()
                    && info
                        .location()
                        .is_some_and(|location| location.file().contains("scheduler"))
                    && let Some(replay) = recorder.replay.take()
                {
                    let _ = writeln!(stderr(), "{failure}\n{replay}");
                }
                recorder.on_panic(&text);
                !recorder.is_replay
            });
            if is_quiet != Some(true) {
                earlier(info);
            }
        }));
    });
}

fn describe(info: &PanicHookInfo<'_>) -> String {
    let place = info
        .location()
        .map_or(String::new(), |location| format!(" at {location}"));
    format!(
        "panicked{place}: {}",
        ringwright_faults::panic_text(info.payload())
    )
}

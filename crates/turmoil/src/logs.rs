//! The `tracing` subscriber of a run. It adds events to the timeline, and prints them with their
//! host and the simulated time.

use std::fmt::{self, Write};
use std::sync::LazyLock;

use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Dispatch, Level, Metadata, Subscriber};
use tracing_subscriber::filter::Targets;

use crate::recorder;
use crate::timeline::Event;

/// Returns the subscriber, which works for the recorder of whichever thread calls it.
pub(crate) fn dispatch() -> &'static Dispatch {
    // While only one subscriber exists, `tracing` asks the first thread that reaches a call site
    // whether the site is enabled, and keeps the answer for all threads. That thread may belong to
    // another test, which has no subscriber.
    static BOTH: LazyLock<[Dispatch; 2]> = LazyLock::new(|| {
        let filter = std::env::var("RUST_LOG")
            .ok()
            .filter(|text| !text.is_empty());
        let printed: Targets = filter
            .and_then(|text| text.parse().ok())
            .unwrap_or_default();
        [printed.clone(), printed].map(|printed| Dispatch::new(Logs { printed }))
    });
    &BOTH[0]
}

/// The subscriber. The only span that it enables is the span in which turmoil runs a host.
struct Logs {
    /// The events that `RUST_LOG` selects.
    printed: Targets,
}

fn crate_of<'a>(metadata: &Metadata<'a>) -> &'a str {
    metadata.target().split(':').next().unwrap_or_default()
}

fn is_of_node(metadata: &Metadata<'_>) -> bool {
    matches!(crate_of(metadata), "ringwright" | "ringwright_runtime")
}

/// Returns true for the events of the timeline. They don't depend on `RUST_LOG`, so that a replay
/// has the same timeline.
fn is_recorded(metadata: &Metadata<'_>) -> bool {
    let is_ours = is_of_node(metadata) || crate_of(metadata) == "turmoil";
    *metadata.level() <= if is_ours { Level::WARN } else { Level::INFO }
}

impl Logs {
    fn is_printed(&self, metadata: &Metadata<'_>) -> bool {
        self.printed
            .would_enable(metadata.target(), metadata.level())
    }
}

impl Subscriber for Logs {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        if metadata.is_span() {
            metadata.target() == "turmoil::sim"
        } else {
            is_recorded(metadata) || self.is_printed(metadata)
        }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        let levels = self.printed.iter().map(|(_, level)| level);
        levels
            .chain(self.printed.default_level())
            .chain([LevelFilter::INFO])
            .max()
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        // turmoil enters its span at once.
        span.record(&mut HostName);
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {
        recorder::with(|recorder| (recorder.running, recorder.is_between_steps) = (None, true));
    }

    fn event(&self, event: &tracing::Event<'_>) {
        let (metadata, level, mut text) =
            (event.metadata(), *event.metadata().level(), String::new());
        event.record(
            &mut |field: &Field, value: &dyn fmt::Debug| match field.name() {
                "message" => text.insert_str(0, &format!("{value:?}")),
                name => _ = write!(text, " {name}={value:?}"),
            },
        );
        recorder::with(|recorder| {
            if recorder.is_dropping_tasks() {
                return;
            }
            let host = recorder.host();
            if let Some(seed) = recorder.logged_seed
                && self.is_printed(metadata)
            {
                println!(
                    "seed {seed} {:7.3} s  {host:8} {level:5} {}: {text}",
                    recorder.now().as_secs_f64(),
                    crate_of(metadata)
                );
            }
            match (is_recorded(metadata), is_of_node(metadata)) {
                // The timeline has its own entries for members and owners.
                (true, true)
                    if ["members[", "left["]
                        .iter()
                        .any(|prefix| text.starts_with(prefix))
                        || text.contains("has lost its ownership") => {}
                (true, true) => recorder.push(host, Event::Node(text)),
                (true, false) => recorder.push(host, Event::Program(level, text)),
                (false, _) => {}
            }
        });
    }
}

/// Passes the host's name from turmoil's span to the recorder.
struct HostName;

impl Visit for HostName {
    fn record_str(&mut self, _: &Field, name: &str) {
        recorder::with(|recorder| {
            (recorder.running, recorder.is_between_steps) = (Some(name.into()), false);
        });
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

//! Checks that the keys `logfile` and `to_logfile` of the section `logging` fit together.

use crate::Config;
use crate::diagnostic::Report;

/// Rejects an empty `logfile`, and warns about `to_logfile` without a `logfile`.
pub(super) fn check_logfile(config: &Config, report: &mut Report) {
    match config.logging.logfile.as_deref() {
        Some("") => {
            report.error(
                "logfile-empty",
                config.span_of("logging.logfile"),
                "`logfile` is empty: it must be a path",
            );
        }
        None if config.logging.to_logfile => {
            let place = config.span_of("logging.to_logfile");
            report.warn(
                "no-logfile",
                place,
                "`to_logfile` has no effect without a `logfile`",
            );
        }
        _ => {}
    }
}

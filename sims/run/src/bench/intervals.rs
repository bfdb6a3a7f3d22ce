//! Confidence intervals, and the table of a trade-off that shows them.

use statrs::distribution::{Binomial, ContinuousCDF, DiscreteCDF, Gamma};

use super::convergence::Summary;
use super::sample::Sample;
use super::table;

/// The probability that a 95 % confidence interval leaves out at each end.
const TAIL: f64 = 0.025;

/// Returns the exact 95 % confidence interval for the expected number of independent events, of
/// which `count` were seen (Garwood, 1936).
pub fn count_interval(count: u32) -> [f64; 2] {
    // The lower limit for no events is 0, for which there is no distribution.
    [(count, TAIL), (count + 1, 1.0 - TAIL)]
        .map(|(shape, level)| Gamma::new(shape.into(), 1.0).map_or(0.0, |it| it.inverse_cdf(level)))
}

impl Sample {
    /// Returns a 95 % confidence interval of the median, which holds for any distribution; `None`
    /// for fewer than six values.
    fn median_interval(&self) -> Option<[f64; 2]> {
        let below = Binomial::new(0.5, self.0.len() as u64).ok()?;
        let rank = (0..self.0.len())
            .take_while(|rank| below.cdf(*rank as u64) <= TAIL)
            .last()?;
        Some([self.0[rank], self.0[self.0.len() - 1 - rank]])
    }
}

impl Summary {
    /// Returns the 95 % confidence interval of [`Summary::exclusions_per_hour`].
    fn exclusion_interval(&self) -> Option<[f64; 2]> {
        let hours = self.idle_hours();
        (hours > 0.0).then(|| count_interval(self.idle_exclusions()).map(|count| count / hours))
    }

    /// Returns the cells of a trade-off's table, under [`TRADE_OFF_HEAD`].
    pub fn trade_off_cells(&self, nodes: u32) -> [String; 7] {
        let (times, none) = (self.times(), || "-".to_owned());
        [
            table::seconds(times.median()),
            times
                .median_interval()
                .map_or_else(none, |it| it.map(table::seconds).join(" to ")),
            self.runs().to_string(),
            self.exclusions_per_hour()
                .map_or_else(none, table::format_rate),
            self.exclusion_interval()
                .map_or_else(none, |it| it.map(table::format_rate).join(" to ")),
            self.idle_exclusions().to_string(),
            self.idle_bytes(nodes)
                .map_or_else(none, table::format_count),
        ]
    }
}

/// The headings of [`Summary::trade_off_cells`].
pub const TRADE_OFF_HEAD: [&str; 7] = [
    "cut",
    "95 % interval",
    "runs",
    "excl./h",
    "95 % interval",
    "count",
    "B/node/s",
];

/// Explains the columns of [`TRADE_OFF_HEAD`].
pub const TRADE_OFF_LEGEND: &str = "`cut` is the median time to agree on a cut-off node, and `count` the number of healthy nodes that \
    were excluded. The interval of their rate assumes independent exclusions, so it is too narrow where a cluster falls apart.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_match_the_published_tables() {
        let shown = [0, 1, 10, 1000].map(|count| format!("{:.2?}", count_interval(count)));
        assert_eq!(
            shown,
            [
                "[0.00, 3.69]",
                "[0.03, 5.57]",
                "[4.80, 18.39]",
                "[938.97, 1063.95]"
            ]
        );
        let of = |count: u32| Sample::new((1..=count).map(f64::from))?.median_interval();
        assert_eq!(
            [5, 6, 20].map(of),
            [None, Some([1.0, 6.0]), Some([6.0, 15.0])]
        );
    }
}

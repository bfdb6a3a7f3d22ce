//! Simple statistics over repeated measurements of one quantity.
//!
//! The benchmarks use them for the cells of their tables and the points of their charts.

use statrs::distribution::{Binomial, ContinuousCDF, DiscreteCDF, Gamma};

use super::chart::Point;

/// The probability that a 95 % confidence interval leaves out at each end.
const TAIL: f64 = 0.025;

/// Returns the exact 95 % confidence interval for the expected number of independent events, of which `count` were seen (Garwood, 1936).
pub fn count_interval(count: u32) -> [f64; 2] {
    // The lower limit for no events is 0, for which there is no distribution.
    [(count, TAIL), (count + 1, 1.0 - TAIL)]
        .map(|(shape, level)| Gamma::new(shape.into(), 1.0).map_or(0.0, |it| it.inverse_cdf(level)))
}

/// Measurements of one quantity, in ascending order. There is at least one.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample(Vec<f64>);

impl Sample {
    /// Returns `None` if there are no values.
    pub fn new(values: impl IntoIterator<Item = f64>) -> Option<Self> {
        let mut values: Vec<f64> = values.into_iter().collect();
        values.sort_by(f64::total_cmp);
        (!values.is_empty()).then_some(Self(values))
    }

    pub fn median(&self) -> f64 {
        let middle = self.0.len() / 2;
        if self.0.len() % 2 == 1 {
            self.0[middle]
        } else {
            f64::midpoint(self.0[middle - 1], self.0[middle])
        }
    }

    /// Returns the smallest value that at least `percent` of all values don't exceed.
    pub fn percentile(&self, percent: usize) -> f64 {
        self.0[(self.0.len() * percent).div_ceil(100).max(1) - 1]
    }

    /// Returns a 95 % confidence interval of the median, which holds for any distribution; `None` for fewer than six values.
    pub fn median_interval(&self) -> Option<[f64; 2]> {
        let below = Binomial::new(0.5, self.0.len() as u64).ok()?;
        let rank = (0..self.0.len())
            .take_while(|rank| below.cdf(*rank as u64) <= TAIL)
            .last()?;
        Some([self.0[rank], self.0[self.0.len() - 1 - rank]])
    }

    pub fn mean(&self) -> f64 {
        self.0.iter().sum::<f64>() / float(self.0.len() as u64)
    }

    pub fn min(&self) -> f64 {
        self.0[0]
    }

    pub fn max(&self) -> f64 {
        self.0[self.0.len() - 1]
    }

    /// Returns a chart point at `x`: the median with the minimum and maximum.
    pub fn point(&self, x: f64) -> Point {
        Point {
            x,
            x_range: None,
            median: self.median(),
            min: self.min(),
            max: self.max(),
        }
    }
}

/// Converts a count to a measurement.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
pub fn float(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn median_of_even_count_is_midpoint() {
        let of = |values: &[f64]| Sample::new(values.iter().copied()).map(|sample| sample.median());
        assert_eq!(of(&[3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(of(&[4.0, 1.0, 2.0, 3.0]), Some(2.5));
        assert_eq!(of(&[]), None);
    }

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

    #[test]
    fn the_99th_percentile_leaves_out_one_value_in_a_hundred() {
        let of = |count: u32| Sample::new((1..=count).map(f64::from)).map(|it| it.percentile(99));
        assert_eq!(
            [1, 99, 100, 200].map(of),
            [1.0, 99.0, 99.0, 198.0].map(Some)
        );
    }
}

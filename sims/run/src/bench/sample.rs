//! Simple statistics over repeated measurements of one quantity.
//!
//! The benchmarks use them for the cells of their tables and the points of their charts.

use super::chart::Point;

/// Measurements of one quantity, in ascending order. There is at least one.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample(pub(super) Vec<f64>);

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
    fn the_99th_percentile_leaves_out_one_value_in_a_hundred() {
        let of = |count: u32| Sample::new((1..=count).map(f64::from)).map(|it| it.percentile(99));
        assert_eq!(
            [1, 99, 100, 200].map(of),
            [1.0, 99.0, 99.0, 198.0].map(Some)
        );
    }
}

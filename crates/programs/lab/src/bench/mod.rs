//! The benchmark of `ringwright bench`, which runs in simulation. Measurements on real hosts are in `benches/hosts`.

pub(crate) mod convergence;
mod file;
mod text;
pub(crate) mod timers;

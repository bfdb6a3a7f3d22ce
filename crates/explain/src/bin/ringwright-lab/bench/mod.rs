//! `ringwright bench timers`, which runs in simulation. Measurements on real hosts are in
//! `benches/src/bin/measure`.

pub(crate) mod timers;

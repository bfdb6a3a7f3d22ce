//! All tests of the protocol; see the modules.

mod attackers;
mod captures;
mod faults;
mod fuzz;
mod network;
mod rekey;
mod slow;

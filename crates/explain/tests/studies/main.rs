//! All tests of the program, in one binary.

mod bench;
mod browser;
mod decode;
mod dictionary;
mod evidence;
mod explain;
mod questions;
mod recorded;
mod sim;

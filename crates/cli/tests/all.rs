//! All tests of the program, in one binary.

mod check;
mod crm;
mod daemon;
mod demo;
mod journal;
mod keygen;
mod limits;
mod pcs;
mod place;
mod recorded;
mod replay;
mod resources;
mod spellings;
mod support;
mod tidy;

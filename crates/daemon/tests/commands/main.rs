//! All tests of the program, in one binary.

mod check;
mod crm;
mod keygen;
mod options;
mod pcs;
mod place;
mod recorded;
mod replay;
mod spellings;
mod support;

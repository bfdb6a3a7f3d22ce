//! Compares ringwright with corosync, foca and chitchat: `cargo run --release -p
//! ringwright-benches -- --help`.

fn main() -> std::process::ExitCode {
    ringwright_benches::compare::main(Vec::new())
}

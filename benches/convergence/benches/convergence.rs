//! What a plain `cargo bench` runs: the membership convergence of ringwright's two modes and of the
//! model of corosync.

fn main() -> std::process::ExitCode {
    ringwright_convergence::main(&ringwright_convergence::rings())
}

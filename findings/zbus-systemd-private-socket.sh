#!/usr/bin/env bash
# zbus 6.8.0 and Debian 12's systemd 252: a call over systemd's own socket, as systemctl makes it for root
#
# Expected: an answer, as zbus has a mode for connections without a bus.
# Instead: an error. systemd names org.freedesktop.systemd1 as the sender of its answers, and zbus only accepts unique names there.
#
#   Invalid unique name
#
# Needs cargo, systemd, and root for the namespaces of a user's instance of systemd.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

cargo init --quiet --name call --vcs none
cargo add --quiet zbus@=6.8.0 --no-default-features --features p2p,default-rt
cargo add --quiet pollster@=0.4.0
cat >src/main.rs <<'END'
fn main() {
    let stream = std::os::unix::net::UnixStream::connect("/run/user/systemd/private").unwrap();
    let answer = pollster::block_on(async {
        let direct = zbus::connection::Builder::unix_stream(stream).p2p().build().await?;
        // systemd may overlook a call that arrives with the end of the handshake.
        std::thread::sleep(std::time::Duration::from_secs(1));
        direct.call_method(None::<&str>, "/", Some("org.freedesktop.DBus.Peer"), "Ping", &()).await
    });
    println!("{}", answer.map_or_else(|error| error.to_string(), |_| "answered".into()));
}
END
CARGO_TARGET_DIR=target cargo build --quiet

group=$(findmnt -n -o TARGET -t cgroup2 | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)/finding-$$
mkdir "$group"
said=$(echo $BASHPID >"$group/cgroup.procs"; unshare --mount --pid --cgroup --fork --mount-proc sh -ec '
  umount -R /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup
  mount -t tmpfs run /run; mkdir -p /run/user /run/systemd/system; echo "[Unit]" >/run/user/default.target
  XDG_RUNTIME_DIR=/run/user SYSTEMD_UNIT_PATH=/run/user /lib/systemd/systemd --user >/dev/null 2>&1 &
  sleep 2; timeout 10 target/debug/call')
find "$group" -depth -type d -delete
echo "$said"
[[ $said == "Invalid unique name"* ]]

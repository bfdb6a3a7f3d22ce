# shellcheck shell=bash
# Three hosts with real systemd, and a fourth without, for the scripts that try the package. Each host boots from an overlay of this
# machine's root, which stays as it is. LAB names the set of hosts.
#
# A script sources this file, defines `prepare`, and calls `boot_hosts`. `prepare` runs in each host's root directory before the boot, and
# gets the path of the directory $work.
hosts=$(python3 crates/xtask/hosts.py)
HOSTS=(1 2 3)
work=$(mktemp -d)
groups=$(findmnt -n -o TARGET -t cgroup2 | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)

clean_up() {
  "$hosts" down
  for host in "${HOSTS[@]}"; do
    [ -d "$groups/$LAB-$host" ] || continue
    await "host $host is off" grep -q 'populated 0' "$groups/$LAB-$host/cgroup.events"
    find "$groups/$LAB-$host" -depth -type d -delete
  done
  rm -rf "$work"
}
trap clean_up EXIT

on() { nsenter --all --target "$(pgrep --parent "$(cat "$work/$1.pid")")" env -i PATH=/usr/sbin:/usr/bin HOME=/root bash -ec "$2"; }
# shows HOST COMMAND PATTERN
shows() { grep -q -- "$3" <<<"$(on "$1" "$2" 2>&1)"; }
# await WHAT COMMAND…
await() {
  local end=$((SECONDS + 90))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { echo "timed out: $1" && exit 1; }
    sleep 0.3
  done
}
failed=0
# check WHAT COMMAND…
check() {
  if "${@:2}"; then echo "ok      $1"; else echo "FAILED  $1" && failed=1; fi
}

# Runs in new namespaces, and becomes a host's systemd. Nothing in it may change the kernel's settings, its clock or its disks.
boot() {
  local top=$1 root=$1/root
  mount -t tmpfs host "$top"
  mkdir "$top"/{upper,work,root}
  mount -t overlay -o "lowerdir=/,upperdir=$top/upper,workdir=$top/work" host "$root"
  cd "$root"
  mount -t proc proc proc
  mount --bind -o ro proc/sys proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  for it in dev run tmp; do mount -t tmpfs -o mode=755 "$it" "$it"; done
  cp -a /dev/{null,zero,full,random,urandom} dev
  # Units with PrivateDevices= need terminals. These are the host's own.
  mknod -m 666 dev/tty c 5 0
  mkdir dev/pts
  mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  mkdir -m 1777 dev/shm
  chmod 1777 tmp
  ln -s /proc/self/fd dev/fd
  ln -s fd/0 dev/stdin
  # A disk without a driver.
  mknod dev/unknown b 60 0
  rm -rf {lib,etc}/systemd/system/{sysinit,basic,sockets,timers,getty}.target.wants lib/systemd/system/multi-user.target.wants \
    lib/systemd/system-generators etc/systemd/system/*.requires var/lib/{corosync,pacemaker/cib}/* usr/sbin/policy-rc.d \
    etc/dpkg/dpkg.cfg.d/*
  find etc/systemd/system/multi-user.target.wants -mindepth 1 ! -name corosync.service -delete
  prepare "$top/.."
  hostname "$2"
  echo "$2" >etc/hostname
  mkdir old
  pivot_root . old
  umount --lazy old
  mount --make-rshared /
  exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot env -i container=lab /lib/systemd/systemd --unit multi-user.target
}

boot_hosts() {
  export -f boot prepare
  "$hosts" up 4
  for host in "${HOSTS[@]}"; do
    mkdir "$work/$host" "$groups/$LAB-$host"
    (
      echo $BASHPID >"$groups/$LAB-$host/cgroup.procs"
      exec ip netns exec "$LAB-$host" unshare --mount --pid --uts --ipc --cgroup --fork bash -ec 'boot "$@"' - "$work/$host" "n$host"
    ) </dev/null &
    echo $! >"$work/$host.pid"
    disown
  done
}

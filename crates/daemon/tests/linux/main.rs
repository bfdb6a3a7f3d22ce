//! All tests on the real kernel and with real agents. Those that need root are ignored unless
//! requested, as `.ci/run` does.

mod agents;
mod announcements;
mod connection;
mod defence;
mod executor;
mod firewall;
mod http_agent;
mod ipaddr2;
mod leases;
mod netns;
mod revocation;
mod support;
mod systemd;

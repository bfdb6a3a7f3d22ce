//! Tests of the measurements in virtual time.

use super::*;

fn trial(implementation: Implementation, fault: Fault) -> Trial {
    let site = Site {
        implementation,
        nodes: 4,
        token: 1000,
        is_patient: false,
        is_knet: false,
        token_coefficient: 0,
        loss: 0,
        latency: 50,
    };
    Trial {
        site,
        fault,
        seed: 3,
    }
}

fn time(implementation: Implementation, fault: Fault) -> Duration {
    let measured = trial(implementation, fault).run().expect("a valid file");
    measured.time.expect("a ring in time")
}

#[test]
fn corosync_detects_a_silent_member_after_token_and_consensus() {
    for fault in [Fault::Kill, Fault::Cut, Fault::Halves] {
        let time = time(Implementation::Corosync3_1_7, fault);
        // 1 s and 1.2 s; the token was last seen at most one hold time, 180 ms, before the fault.
        let (least, most) = (Duration::from_secs(2), Duration::from_secs(3));
        assert!((least..most).contains(&time), "{fault}: {time:?}");
    }
}

#[test]
fn a_graceful_leave_needs_no_timeout() {
    for implementation in [Implementation::Corosync3_1_7, Implementation::Ringwright] {
        let time = time(implementation, Fault::Leave);
        assert!(
            time < Duration::from_millis(20),
            "{implementation}: {time:?}"
        );
    }
}

/// Some of the sixteen nodes are still discovering others while a commit token is already passed around.
#[test]
fn a_boot_waits_for_no_timeout() {
    for seed in 0..8 {
        let mut trial = trial(Implementation::Ringwright, Fault::Boot);
        (trial.site.nodes, trial.seed) = (16, seed);
        let measured = trial.run().expect("a valid file");
        let time = measured.time.expect("a ring in time");
        // The starts themselves take 100 ms, the token timeout is 1 s.
        assert!(time < Duration::from_millis(300), "{seed}: {time:?}");
    }
}

#[test]
fn every_fault_converges_reproducibly() {
    for fault in Fault::ALL {
        let trial = trial(Implementation::Ringwright, fault);
        let measured = trial.run().expect("a valid file");
        assert!(measured.time.is_some(), "{fault}");
        assert!(measured.rings >= 1, "{fault}");
        assert!(measured.traffic.all().datagrams > 0, "{fault}");
        assert_eq!(trial.run(), Ok(measured), "{fault}");
    }
}

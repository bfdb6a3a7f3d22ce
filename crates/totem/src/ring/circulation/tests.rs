//! Tests of the token's visits.

use alloc::vec;

use super::super::gather::tests::Silence;
use super::super::{FailureDetection, RingConfig};
use super::*;
use crate::timing::{Timing, TimingKeys};
use crate::wire::NORMAL;

/// Returns after how many seconds a node gives up on a missing message, if the token arrives every
/// `rotation` ms. With `is_busy`, further messages keep arriving meanwhile.
fn gives_up_after(timing: Timing, rotation: u64, is_busy: bool) -> u64 {
    let config = RingConfig::new(NodeId(1), vec![NodeId(1), NodeId(2)]).with_timing(timing);
    let mut cx = Context::new(config, 0, 0, Instant::ZERO);
    let mut circulation = Circulation::new(Hop::default(), &cx);
    let window = Window::default();
    for token_seq in 0.. {
        let mut token = Token {
            ring_id: cx.ring_id,
            seq: if is_busy { 1 + token_seq } else { 1 },
            token_seq,
            ..Token::default()
        };
        cx.now = cx.now + Duration::from_millis(rotation);
        let before = circulation.accept(&mut cx, &token, &window);
        let before = before.expect("ours");
        if circulation.lower_aru(&mut cx, &mut token, &window, before) == Err(FailedToReceive) {
            break;
        }
    }
    cx.now.since(Instant::ZERO).as_secs()
}

/// Returns a token after 100 visits, each of which follows a request for the sender lease and
/// `carried` bytes of retransmissions.
fn after_visits(mut token: Token, carried: usize) -> Token {
    let config = RingConfig::new(NodeId(1), vec![NodeId(1), NodeId(2)]);
    let mut cx = Context::new(config, 0, 0, Instant::ZERO);
    let mut circulation = Circulation::new(Hop::default(), &cx);
    let mut window = Window::default();
    token.ring_id = cx.ring_id;
    for token_seq in 0..100 {
        (token.token_seq, cx.bytes_since_visit) = (token_seq, carried);
        circulation.on_hold_cancel(&mut cx);
        circulation.accept(&mut cx, &token, &window).expect("ours");
        circulation.exchange(&mut cx, &mut token, &mut window, &mut Silence, NORMAL);
    }
    token
}

#[test]
fn a_full_window_is_corrected_unless_retransmissions_fill_it() {
    let full = Token {
        fcc: 50,
        ..Token::default()
    };
    assert_eq!(after_visits(full.clone(), 0).fcc, 0);
    assert_eq!(after_visits(full, 1400).fcc, 50);
}

#[test]
fn a_request_for_what_all_have_leaves_the_token() {
    let ring_id = crate::RingId::new(NodeId(1), 1);
    let [done, open] = [0, 1].map(|seq| RetransmitRequest { ring_id, seq });
    let token = Token {
        rtr: vec![done, open],
        ..Token::default()
    };
    assert_eq!(after_visits(token, 0).rtr, [open]);
}

#[test]
fn requests_keep_their_order_beside_corosync() {
    let ring_id = crate::RingId::new(NodeId(1), 1);
    let [old, new] = [1, 2].map(|seq| RetransmitRequest { ring_id, seq });
    for (lease, expected) in [
        (None, [new, old]),
        (Some(SenderLease::default()), [old, new]),
    ] {
        let token = Token {
            rtr: vec![new, old],
            sender_lease: lease,
            ..Token::default()
        };
        assert_eq!(after_visits(token, 0).rtr, expected);
    }
}

#[test]
fn a_late_message_is_awaited_as_long_as_a_silent_node() {
    let keys = TimingKeys {
        failure_detection: FailureDetection::Patient,
        ..TimingKeys::default()
    };
    let (fast, patient) = (Timing::new(2), Timing::resolve(&keys, 2).unwrap());
    let corosync = fast.clone().as_corosync();
    assert_eq!(gives_up_after(corosync.clone(), 1, true), 2);
    assert_eq!(gives_up_after(fast.clone(), 1, true), 6);
    assert_eq!(gives_up_after(patient.clone(), 1, true), 6);
    assert_eq!(gives_up_after(fast, 100, false), 6);
    assert!(gives_up_after(patient, 100, false) >= gives_up_after(corosync, 561, false));
}

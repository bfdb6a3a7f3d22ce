//! The hosts keep their processes to themselves.

use ringwright_testbed::Lab;

#[test]
#[ignore = "needs root and network namespaces"]
fn killing_by_name_stays_on_its_host() {
    let lab = Lab::up("names", "RR");
    lab.start_all();
    lab.until_ring(&[1, 2]);
    lab.shell(1, "pkill -KILL ringwrightd");
    lab.until_ring(&[2]);
    lab.power_off(1);
    lab.power_on(1);
    lab.start(1);
    lab.until_ring(&[1, 2]);
}

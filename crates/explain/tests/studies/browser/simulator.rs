//! The simulator as WebAssembly: what a visitor does, and whether the commands on the page give the
//! same runs.

use std::path::Path;
use std::process::Command;

use ringwright_sims::convergence::{TotemCluster, default_conf};
use serde_json::json;

use super::driver::Browser;

/// Waits until the page has simulated, and returns the text of each column.
fn columns(browser: &Browser) -> Vec<String> {
    let script = "return new Promise((resolve) => {
        const look = () => document.body.ariaBusy === 'false' && resolve([...runs.children].map((it) => it.innerText));
        new MutationObserver(look).observe(document.body, {attributes: true});
        look();
    })";
    serde_json::from_value(browser.eval(script)).expect("texts")
}

fn click(browser: &Browser, label: &str) -> Vec<String> {
    browser.click(&format!("[aria-label='{label}']"));
    let columns = columns(browser);
    // The run is now playing. The next click should come at its end.
    move_slider(browser, "slider.max");
    columns
}

fn move_slider(browser: &Browser, milliseconds: &str) {
    browser.eval(&format!(
        "const slider = pictures.querySelector('input');
         slider.value = {milliseconds};
         slider.dispatchEvent(new Event('input'))"
    ));
}

/// Returns what each picture and its caption say.
fn pictures(browser: &Browser) -> Vec<String> {
    let script = "return [...pictures.querySelectorAll('figure')]
        .map((figure) => figure.querySelector('svg').ariaLabel + ' ' + figure.querySelector('figcaption').innerText)";
    serde_json::from_value(browser.eval(script)).expect("texts")
}

fn choose(browser: &Browser, action: &str) {
    browser.eval(&format!(
        "action.value = '{action}'; action.dispatchEvent(new Event('change'))"
    ));
}

fn paste(browser: &Browser, conf: &str) -> Vec<String> {
    browser.eval(&format!(
        "conf.value = {}; conf.dispatchEvent(new Event('input'))",
        json!(conf)
    ));
    columns(browser)
}

/// Runs a command of `ringwright` in a shell, and returns the digest that it prints.
fn native_digest(command: &str, directory: &Path) -> String {
    let line = command.replacen("ringwright", "\"$0\"", 1);
    let output = Command::new("sh")
        .args(["-c", &line, env!("CARGO_BIN_EXE_ringwright-lab")])
        .current_dir(directory)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines()
        .find_map(|it| it.strip_prefix("Digest  ")?.split(' ').next())
        .unwrap_or_else(|| panic!("{command}: {output:?}"))
        .into()
}

fn assert_replays(columns: &[String], directory: &Path) {
    assert_eq!(columns.len(), 2, "{columns:?}");
    for column in columns {
        let digest = native_digest(column.lines().last().unwrap(), directory);
        assert!(column.contains(&digest), "{digest} is not in {column}");
    }
}

/// Checks the opening pictures, and those after a cut in the healthy cluster.
fn cut_off_master1(browser: &Browser) {
    let shown = pictures(browser);
    assert!(
        shown[0].contains("Nobody has quorum") && shown[1].contains("master1 has the floating IP"),
        "{shown:?}"
    );
    let bottom = "return pictures.getBoundingClientRect().bottom < 800";
    assert_eq!(browser.eval(bottom), true, "the pictures need scrolling");
    click(browser, "Remove 0s twin 1 on");
    click(browser, "Cut off master1");
    let cut = pictures(browser);
    assert!(
        cut[0].contains("both have the floating IP")
            && cut[1].contains("master2 has the floating IP"),
        "{cut:?}"
    );
    assert!(
        cut.iter().all(|text| text.contains("s to a new ring")),
        "{cut:?}"
    );
    browser.screenshot("simulator.png");
    move_slider(browser, "10000");
    assert!(pictures(browser)[0].contains("All machines have quorum"));
}

#[test]
#[ignore = "needs Chromium, and Rust's target for WebAssembly"]
fn a_visitor_splits_clusters_and_native_runs_are_the_same() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, page) = (directory.path(), directory.path().join("simulator.html"));
    let builder = concat!(env!("CARGO_MANIFEST_DIR"), "/../xtask/browser");
    assert!(Command::new(builder).arg(&page).status().unwrap().success());
    let browser = Browser::start(1300, 1000);
    browser.emulate("light", 1300, 1000);
    browser.open(&page);
    let opening = columns(&browser);
    assert!(
        opening[0].contains(&native_digest("ringwright sim run master1", directory)),
        "{opening:?}"
    );
    assert_replays(&opening, directory);
    cut_off_master1(&browser);

    let conf = default_conf(5, [10, 0, 0, 1].into()).replace("name: n5", "name: <i>n5");
    let conf = TotemCluster::with_key(&conf, "key", "secret".repeat(30));
    std::fs::write(directory.join("corosync.conf"), &conf).unwrap();
    paste(&browser, &conf);
    for (action, labels) in [
        ("kill", ["Kill n2", "Start n2"]),
        ("pause", ["Pause n3", "Resume n3"]),
    ] {
        choose(&browser, action);
        for label in labels {
            click(&browser, label);
        }
    }
    let own = click(&browser, "cut the link between n1 and n2");
    assert!(
        own[0].starts_with("corosync 3.1.7") && own[0].contains("cut 1 <> 2"),
        "{own:?}"
    );
    assert_replays(&own, directory);
    assert_eq!(
        browser.eval("return document.querySelectorAll('i').length"),
        0
    );
    let link = browser.text("return location.href");
    assert!(!link.contains("secret"), "{link}");
    browser.visit("about:blank");
    browser.visit(&link);
    assert_eq!(columns(&browser), own);
    browser.emulate("dark", 400, 1600);
    browser.screenshot("simulator-phone.png");
    assert_eq!(
        browser.eval("return document.documentElement.scrollWidth <= innerWidth"),
        true
    );

    paste(&browser, "totem {\n version: 2\n");
    let error = browser.text("return pictures.innerText");
    assert!(error.contains("no node with an address"), "{error}");
    let findings = browser.text("return findings.innerText");
    assert!(
        findings.contains("corosync.conf:1:") && findings.contains("error:"),
        "{findings}"
    );
    assert!(browser.requests().iter().all(|it| !it.starts_with("http")));
    assert_eq!(browser.log("browser"), Vec::<serde_json::Value>::new());
}

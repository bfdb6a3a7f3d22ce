//! The pages of `ringwright sim` in a headless Chromium: rendering, mouse and keyboard.
//!
//! Needs Debian's `chromium` and `chromium-driver`. `SCREENSHOTS=DIRECTORY` saves screenshots.

mod driver;
mod simulator;

use std::path::{Path, PathBuf};
use std::process::Command;

use self::driver::Browser;
use serde_json::Value;

const RIGHT: char = '\u{e014}';
const ESCAPE: char = '\u{e00c}';

/// Creates a page with the command.
fn page(dir: &Path, name: &str, arguments: &[&str]) -> PathBuf {
    let path = dir.join(name);
    let output = Command::new(env!("CARGO_BIN_EXE_ringwright-lab"))
        .arg("sim")
        .args(arguments)
        .arg("--html")
        .arg(&path)
        .output()
        .expect("the command");
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{arguments:?}: {error}");
    path
}

fn cut(dir: &Path) -> PathBuf {
    page(dir, "cut.html", &["run", "cut", "--as", "2.4.3"])
}

/// Returns a position in the first timeline, given as fractions of its width and height.
fn at(browser: &Browser, x: f64, y: f64) -> (i64, i64) {
    let script = format!(
        "document.querySelector('.stage svg').scrollIntoView({{block: 'center'}});
         const box = document.querySelector('.stage svg').getBoundingClientRect();
         return [Math.round(box.left + {x} * box.width), Math.round(box.top + {y} * box.height)]"
    );
    let place = browser.eval(&script);
    (place[0].as_i64().expect("x"), place[1].as_i64().expect("y"))
}

fn range(browser: &Browser) -> String {
    browser.text("return document.querySelector('.range').textContent")
}

fn tip(browser: &Browser) -> String {
    browser
        .text("const tip = document.querySelector('.tip'); return tip.hidden ? '' : tip.innerText")
}

/// Returns texts that are longer than their bars, and elements that are wider than the window.
fn overflows(browser: &Browser) -> Value {
    browser.eval(
        "const long = [...document.querySelectorAll('text.t')].filter((text) => {
           const bar = text.previousElementSibling.getBoundingClientRect(), own = text.getBoundingClientRect();
           return text.textContent && text.style.display !== 'none' && own.right > Math.max(bar.right, own.left) + 1;
         }).map((text) => text.textContent);
         if (document.documentElement.scrollWidth > innerWidth) long.push('the page');
         const shares = document.querySelector('.shares');
         if (shares && shares.scrollWidth > shares.parentElement.clientWidth) long.push('the outcomes');
         return long",
    )
}

#[test]
#[ignore = "needs Chromium"]
fn pages_load_without_errors_or_requests() {
    let browser = Browser::start(1280, 900);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let pages = [
        cut(dir.path()),
        page(
            dir.path(),
            "gap.html",
            &["run", "gap-alone", "--as", "2.4.3", "--seed", "3"],
        ),
        page(dir.path(), "twin.html", &["run", "twin", "--as", "3.1.7"]),
        page(dir.path(), "random.html", &["run", "random", "--seed", "5"]),
        page(
            dir.path(),
            "sweep.html",
            &["sweep", "gap-alone", "--as", "2.4.3", "--seeds", "0..100"],
        ),
        page(
            dir.path(),
            "outcomes.html",
            &["sweep", "random", "--nodes", "7", "--seeds", "0..5"],
        ),
    ];
    for page in pages {
        let name = page
            .file_stem()
            .expect("a name")
            .to_string_lossy()
            .into_owned();
        browser.requests();
        for (theme, width) in [
            ("light", 1280),
            ("dark", 1280),
            ("light", 360),
            ("dark", 768),
        ] {
            browser.emulate(theme, width, 900);
            browser.open(&page);
            assert_eq!(overflows(&browser), serde_json::json!([]), "{name} {width}");
            browser.screenshot(&format!("{name}-{theme}-{width}.png"));
        }
        let lanes = browser.eval("return document.querySelectorAll('.stage .lane').length");
        assert!(lanes.as_u64().expect("a number") >= 3, "{name}");
        assert_eq!(browser.log("browser"), Vec::<Value>::new(), "{name}");
        let own = format!("file://{}", page.display());
        for request in browser.requests() {
            assert!(
                request == own || request.starts_with("data:"),
                "{name} asks for {request}"
            );
        }
    }
}

#[test]
#[ignore = "needs Chromium"]
fn tooltip_describes_every_node() {
    let browser = Browser::start(1280, 900);
    let dir = tempfile::tempdir().expect("a temporary directory");
    browser.open(&cut(dir.path()));
    assert_eq!(tip(&browser), "");
    // 16 s of 25 s.
    browser.drag(at(&browser, 0.64, 0.5), &[]);
    let text = tip(&browser);
    for words in [
        "master1 and master2 hold the floating address at once",
        "operational · {1} quorate · ring 1.11 · floating address",
        "operational · {2,3} quorate · ring 2.11",
    ] {
        assert!(text.contains(words), "no `{words}` in {text}");
    }
    browser.screenshot("hover.png");
    browser.drag((5, 5), &[]);
    assert_eq!(tip(&browser), "");
    browser.drag(at(&browser, 0.5, 0.5), &[]);
    let text = tip(&browser);
    assert!(
        text.contains("gather · {1,2,3} quorate") && text.contains("from master2: cut"),
        "{text}"
    );
    // 10 s, the fault.
    browser.drag(at(&browser, 0.4, 0.5), &[]);
    assert!(
        tip(&browser).contains("⚑ 10.000 s master1 cut off from master2 and master3"),
        "{}",
        tip(&browser)
    );
}

#[test]
#[ignore = "needs Chromium"]
fn buttons_wheel_and_drag_zoom_and_move() {
    let browser = Browser::start(1280, 900);
    let dir = tempfile::tempdir().expect("a temporary directory");
    browser.open(&cut(dir.path()));
    let click = |label: &str| {
        browser.eval(&format!(
            "document.querySelector('.tools [aria-label=\"{label}\"]').click()"
        ));
    };
    let whole = "25.000 s in all";
    assert_eq!(range(&browser), whole);
    click("Zoom in");
    assert_eq!(range(&browser), "6.250 s to 18.750 s");
    assert_eq!(overflows(&browser), serde_json::json!([]));
    click("Later");
    assert_eq!(range(&browser), "12.500 s to 25.000 s");
    browser.screenshot("zoomed.png");
    let drag = [at(&browser, 0.75, 0.5), at(&browser, 0.85, 0.5)];
    browser.drag(at(&browser, 0.65, 0.5), &drag);
    // A pixel is 10 ms.
    let from: f64 = range(&browser)
        .split(' ')
        .next()
        .and_then(|from| from.parse().ok())
        .expect("a time");
    assert!((from - 10.0).abs() < 0.05, "{}", range(&browser));
    click("Show the whole run");
    // The picture was clicked, so it has the focus, and the wheel zooms.
    browser.wheel(at(&browser, 0.5, 0.5), -120);
    assert_ne!(range(&browser), whole);
    browser.wheel(at(&browser, 0.5, 0.5), 120);
    assert_eq!(range(&browser), whole);
    let shown = "return document.querySelectorAll('.stage rect.t:not([style*=none])').length";
    let all = browser.eval(shown).as_u64();
    for _ in 0..6 {
        click("Zoom in");
    }
    assert!(
        browser.eval(shown).as_u64() < all,
        "bars outside the view are hidden"
    );
}

#[test]
#[ignore = "needs Chromium"]
fn all_controls_work_with_keyboard() {
    let browser = Browser::start(1280, 900);
    let dir = tempfile::tempdir().expect("a temporary directory");
    browser.open(&cut(dir.path()));
    browser.eval("document.querySelector('.stage svg').focus()");
    browser.press(&[RIGHT, RIGHT]);
    assert!(tip(&browser).starts_with("0.500 s"), "{}", tip(&browser));
    let aloud = browser.text("return document.querySelector('[aria-live]').textContent");
    assert!(aloud.contains("master1"), "{aloud}");
    browser.press(&['+']);
    assert_ne!(range(&browser), "25.000 s in all");
    browser.press(&['0']);
    assert_eq!(range(&browser), "25.000 s in all");
    browser.press(&[ESCAPE]);
    assert_eq!(tip(&browser), "");
    let reachable = browser.eval(
        "return [...document.querySelectorAll('button:not(:disabled), summary, .stage svg')].every((one) => {
           one.focus();
           return document.activeElement === one;
         })",
    );
    assert_eq!(reachable, true);
    let named =
        browser.text("return document.querySelector('.stage svg').getAttribute('aria-label')");
    assert!(
        named.contains("master1 and master2 hold the floating address at once"),
        "{named}"
    );
    let rows = browser.eval("return document.querySelectorAll('section.timeline tbody tr').length");
    assert!(
        rows.as_u64().expect("a number") > 20,
        "the events are also listed as text"
    );
}

#[test]
#[ignore = "needs Chromium"]
fn theme_follows_system_until_chosen() {
    let browser = Browser::start(1280, 900);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let page = cut(dir.path());
    let paper =
        |browser: &Browser| browser.text("return getComputedStyle(document.body).backgroundColor");
    let toggle = |browser: &Browser| {
        browser.eval("document.getElementById('theme').click()");
        paper(browser)
    };
    browser.emulate("light", 1280, 900);
    browser.open(&page);
    let light = paper(&browser);
    assert_eq!(toggle(&browser), light, "light is chosen");
    let dark = toggle(&browser);
    assert_ne!(dark, light, "dark is chosen");
    assert_eq!(toggle(&browser), light, "the system again");
    browser.emulate("dark", 1280, 900);
    assert_eq!(paper(&browser), dark);
    assert_eq!(toggle(&browser), light);
}

#[test]
#[ignore = "needs Chromium"]
fn names_are_escaped() {
    let browser = Browser::start(1280, 900);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let conf = dir.path().join("evil.conf");
    let name = "</script><img src=x onerror=hacked=1>";
    let text = format!(
        "totem {{\n version: 2\n transport: udpu\n}}\nquorum {{\n provider: corosync_votequorum\n}}\nnodelist {{\n \
         node {{\n ring0_addr: 10.0.0.1\n nodeid: 1\n name: {name}\n }}\n node {{\n ring0_addr: 10.0.0.2\n nodeid: 2\n }}\n}}\n"
    );
    std::fs::write(&conf, text).expect("a file");
    let conf = conf.to_string_lossy();
    let script = "0s start 1; 0s start 2";
    let arguments = ["run", "--script", script, "--until", "2", "--conf", &conf];
    browser.open(&page(dir.path(), "evil.html", &arguments));
    browser.drag(at(&browser, 0.9, 0.5), &[]);
    assert!(tip(&browser).contains(name), "{}", tip(&browser));
    let hacked = browser.eval("return typeof hacked !== 'undefined' || document.images.length > 0");
    assert_eq!(hacked, false);
    assert_eq!(browser.log("browser"), Vec::<Value>::new());
}

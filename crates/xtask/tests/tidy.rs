//! Rules that the compiler doesn't check: allowed dependencies, dead files, links.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .canonicalize()
        .unwrap()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

fn rust_files(dir: &Path) -> Vec<PathBuf> {
    files(dir, "rs")
}

/// Returns all files with this extension below `dir`.
fn files(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap_or_else(|e| panic!("{}: {e}", dir.display()));
    let mut found = Vec::new();
    for path in entries.map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|ext| ext == extension) {
            found.push(path);
        }
    }
    found
}

/// Returns the directories of the workspace's packages.
fn packages() -> Vec<PathBuf> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args([
        "tree",
        "--workspace",
        "--offline",
        "--depth=0",
        "--prefix=none",
    ]);
    let output = cargo.current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let directory = |line: &str| Some(line.split_once(" (")?.1.strip_suffix(')')?.into());
    text.lines()
        .filter(|line| !line.is_empty())
        .map(|line| directory(line).unwrap())
        .collect()
}

/// Returns the packages on which each package may depend.
fn allowed_dependencies() -> BTreeMap<&'static str, &'static str> {
    BTreeMap::from([
        ("map", ""),
        ("faults", ""),
        ("picture", ""),
        ("scheduler", ""),
        ("totem", "map"),
        ("replica", "map"),
        ("manager", "scheduler totem"),
        ("node", "map totem scheduler manager replica"),
        ("conf", "totem node"),
        ("runtime", "map totem node conf"),
        ("ringwright", "map totem node runtime replica"),
        (
            "turmoil",
            "map totem node conf runtime ringwright faults picture step",
        ),
        ("step", "map totem node conf faults"),
        ("run", "totem node scheduler conf step picture"),
        ("convergence", "conf step run"),
        ("web", "step run conf"),
        ("model", "totem node step"),
        ("sims", "turmoil step"),
        ("replication", ""),
        ("daemon", "totem node scheduler conf runtime replica"),
        ("explain", "totem node scheduler conf runtime step run sims"),
        (
            "benches",
            "totem node scheduler conf runtime ringwright run sims testbed convergence",
        ),
        ("testbed", "faults"),
        ("xtask", ""),
        ("unify", "scheduler node"),
        ("jobs", "ringwright"),
    ])
}

#[test]
fn packages_have_only_allowed_dependencies() {
    let arrows = allowed_dependencies();
    for package in packages() {
        let name = package.file_name().and_then(|name| name.to_str()).unwrap();
        let allowed = arrows.get(name).unwrap_or_else(|| {
            panic!("{name} has no list of dependencies: add it here and to docs/internals/architecture.md")
        });
        let manifest = read(&package.join("Cargo.toml"));
        let sections = manifest.split("\n[");
        let dependencies =
            sections.filter(|it| it.starts_with("dependencies]") || it.contains("'.dependencies]"));
        for line in dependencies
            .flat_map(str::lines)
            .filter(|line| line.starts_with("ringwright"))
        {
            let to = line.split(['.', ' ', '=']).next().unwrap_or("");
            let to = to.strip_prefix("ringwright-").unwrap_or("ringwright");
            assert!(
                allowed.split(' ').any(|a| a == to),
                "{name} must not depend on {to}"
            );
        }
    }
}

/// A module's path within its package.
type Module = Vec<String>;

/// Splits at the commas outside of braces.
fn parts(tree: &str) -> Vec<&str> {
    let (mut depth, mut from, mut parts) = (0_usize, 0, Vec::new());
    for (at, c) in tree.char_indices() {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                parts.push(&tree[from..at]);
                from = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&tree[from..]);
    parts
}

/// Adds the paths of a use tree such as `super::{a::B, c}`.
fn flatten(tree: &str, prefix: &[String], paths: &mut Vec<Module>) {
    for part in parts(tree)
        .into_iter()
        .map(str::trim)
        .filter(|part| !part.is_empty())
    {
        let (head, inner) = part.split_once('{').unwrap_or((part, ""));
        let words = head
            .split("::")
            .map(|word| word.split_whitespace().next().unwrap_or(""));
        let mut path = prefix.to_vec();
        path.extend(words.filter(|word| !word.is_empty()).map(str::to_owned));
        match inner.strip_suffix('}') {
            Some(inner) => flatten(inner, &path, paths),
            None => paths.push(path),
        }
    }
}

/// Returns the paths of modules and items used by a module's non-test code, from the root of its
/// package.
fn named(text: &str, module: &[String]) -> Vec<Module> {
    let code = text.split("#[cfg(test)]\nmod tests").next().unwrap_or("");
    let lines = code
        .lines()
        .map(|line| line.split("//").next().unwrap_or(""));
    let code = lines.collect::<Vec<_>>().join(" ");
    let mut paths = Vec::new();
    for begin in ["crate::", "super::"] {
        for (at, _) in code.match_indices(begin) {
            // Skips the rest of a longer path.
            if code[..at].ends_with("::") {
                continue;
            }
            let is_use = code[..at].trim_end().ends_with("use");
            let end = |c: char| {
                if is_use {
                    c == ';'
                } else {
                    !(c.is_alphanumeric() || c == '_' || c == ':')
                }
            };
            let tree = code[at..].split(end).next().unwrap_or("");
            flatten(tree, &[], &mut paths);
        }
    }
    let from_root = |path: Module| {
        let ups = path.iter().take_while(|word| *word == "super").count();
        let (base, rest) = if ups == 0 {
            (&[][..], &path[1..])
        } else {
            (&module[..module.len().saturating_sub(ups)], &path[ups..])
        };
        [base, rest].concat()
    };
    paths.into_iter().map(from_root).collect()
}

/// Returns the names that a crate's root imports, each with the first word of its path.
fn imported_by_root(text: &str) -> BTreeMap<String, String> {
    let lines = text
        .lines()
        .map(|line| line.split("//").next().unwrap_or(""));
    // With this, an alias becomes the last word of its path.
    let code = lines.collect::<Vec<_>>().join(" ").replace(" as ", "::");
    let mut paths = Vec::new();
    for (_, tree) in code
        .split(';')
        .filter_map(|statement| statement.rsplit_once(" use "))
    {
        // The word also occurs in strings.
        if !tree.contains('"') {
            flatten(tree.trim_start_matches("crate::"), &[], &mut paths);
        }
    }
    paths
        .iter()
        .map(|path| (path[path.len() - 1].clone(), path[0].clone()))
        .collect()
}

#[test]
fn names_are_followed_through_the_root() {
    let names = imported_by_root("mod a;\n#[cfg(x)]\npub use a::{B, c::D as E};\nuse crate::f::G;");
    let names: Vec<_> = names
        .iter()
        .map(|(name, module)| format!("{module}:{name}"))
        .collect();
    assert_eq!(names, ["a:B", "a:E", "f:G"]);
}

/// Returns the modules by parent, each with the siblings that it uses.
fn siblings(package: &Path) -> BTreeMap<Module, BTreeMap<String, BTreeSet<String>>> {
    let src = package.join("src");
    let mut modules: BTreeMap<Module, String> = BTreeMap::new();
    for file in rust_files(&src) {
        let path = file.strip_prefix(&src).unwrap().with_extension("");
        let words = path.iter().map(|word| word.to_string_lossy().into_owned());
        let mut module: Module = words.collect();
        if ["mod", "lib", "main"].contains(&module[module.len() - 1].as_str()) {
            module.pop();
        }
        if !module.iter().any(|word| word == "tests" || word == "bin") {
            modules.insert(module, read(&file));
        }
    }
    let mut all: BTreeMap<Module, BTreeMap<String, BTreeSet<String>>> = BTreeMap::new();
    let imported = modules
        .get(&Module::new())
        .map(|root| imported_by_root(root))
        .unwrap_or_default();
    for (module, text) in &modules {
        for mut path in named(text, module) {
            if let Some(home) = path.first().and_then(|name| imported.get(name)) {
                path = vec![home.clone()];
            }
            while !path.is_empty() && !modules.contains_key(&path) {
                path.pop();
            }
            let same = module.iter().zip(&path).take_while(|(a, b)| a == b).count();
            if let (Some(one), Some(other)) = (module.get(same), path.get(same)) {
                let group = all.entry(module[..same].to_vec()).or_default();
                let others = group.entry(one.clone()).or_default();
                others.insert(other.clone());
            }
        }
    }
    all
}

/// Returns true if a module uses itself through its siblings.
fn is_in_cycle(module: &str, group: &BTreeMap<String, BTreeSet<String>>) -> bool {
    let (mut seen, mut next) = (BTreeSet::new(), vec![module]);
    while let Some(one) = next.pop() {
        for other in group.get(one).into_iter().flatten() {
            if other == module {
                return true;
            }
            if seen.insert(other.as_str()) {
                next.push(other);
            }
        }
    }
    false
}

/// The cycles that are accepted: the package and the parent module, and the siblings in the cycle.
const ACCEPTED_CYCLES: &[(&str, &str)] = &[
    // Each phase of the membership protocol returns the next phase.
    (
        "totem::ring",
        "circulation commit gather operational recovery",
    ),
    // `resource` adds methods to `Builder` and `Node`, which hold its declarations and its queue.
    ("ringwright", "builder node resource"),
    // Each part sends requests to the node's thread through `coordination`, which carries them out.
    (
        "ringwright::replication",
        "agreed cluster coordination heartbeat replica",
    ),
    // A handle sends requests, and some requests carry a handle or a session. The platform's
    // sockets implement the traits that they serve.
    ("runtime", "handle optional platform request session socket"),
    // The schema takes its words from the typed sections, which are read through the schema.
    (
        "conf",
        "checks cmap config crypto document logging nodelist quorum scheduling schema store totem unknown value words",
    ),
    // The outputs carry batches and the status, whose modules produce outputs.
    ("replica", "apply archive output replica shared"),
];

#[test]
fn sibling_modules_form_only_the_accepted_cycles() {
    let mut cycles = BTreeSet::new();
    for package in packages() {
        let name = package.file_name().unwrap().to_string_lossy();
        for (parent, group) in siblings(&package) {
            let cycle: Vec<_> = group
                .keys()
                .filter(|module| is_in_cycle(module, &group))
                .cloned()
                .collect();
            if !cycle.is_empty() {
                cycles.insert((
                    [&[name.to_string()], &parent[..]].concat().join("::"),
                    cycle.join(" "),
                ));
            }
        }
    }
    let accepted = ACCEPTED_CYCLES
        .iter()
        .map(|&(parent, cycle)| (parent.into(), cycle.into()));
    assert_eq!(cycles, accepted.collect());
}

#[test]
fn protocol_parts_are_independent() {
    let src = root().join("crates/totem/src");
    let parts = ["wire", "ring", "group", "sync", "quorum", "engine"];
    for (index, part) in parts
        .iter()
        .enumerate()
        .filter(|(_, part)| **part != "engine")
    {
        for file in rust_files(&src.join(part)) {
            let text = read(&file);
            let others = parts
                .iter()
                .enumerate()
                .filter(|(other, _)| *other != index && *other != 0);
            for (_, other) in others {
                assert!(
                    !text.contains(&format!("crate::{other}")),
                    "{} uses {other}",
                    file.display()
                );
            }
        }
    }
}

#[test]
fn only_the_platform_layer_asks_for_the_operating_system() {
    let src = root().join("crates/runtime/src");
    for file in [
        rust_files(&src),
        rust_files(&root().join("crates/ringwright/src")),
    ]
    .concat()
    .iter()
    // Floating addresses are the only part of the API that other systems lack.
    .filter(|it| !it.starts_with(src.join("linux")) && !it.ends_with("resource/address.rs"))
    .filter(|it| !it.starts_with(src.join("platform")))
    {
        // The root has to declare the module `linux`.
        let text = read(file).replace(
            "#[cfg(all(feature = \"netlink\", target_os = \"linux\"))]\npub mod linux;",
            "",
        );
        // Tests may be for one system, and the attribute that says so precedes their module.
        let code = text
            .split_once("\nmod tests {")
            .map_or(&*text, |(code, _)| code.rsplit_once("\n\n").unwrap().0);
        for word in [
            "target_os",
            "(unix)",
            "(windows)",
            "std::os::",
            "nix::",
            "\"/dev/",
        ] {
            assert!(!code.contains(word), "{} has `{word}`", file.display());
        }
    }
}

#[test]
fn every_file_is_part_of_its_package() {
    for package in packages() {
        for file in rust_files(&package.join("src")) {
            let stem = file.file_stem().and_then(|stem| stem.to_str()).unwrap();
            let directory = file.parent().unwrap();
            if ["lib", "main", "mod"].contains(&stem) || directory.ends_with("bin") {
                continue;
            }
            let parents = [
                directory.join("mod.rs"),
                directory.join("lib.rs"),
                directory.join("main.rs"),
                directory.with_extension("rs"),
            ];
            let declared = parents
                .iter()
                .filter(|parent| parent.exists())
                .any(|parent| {
                    let text = read(parent);
                    text.lines().any(|line| {
                        line.ends_with(&format!("mod {stem};"))
                            || line.contains(&format!("path = \"{stem}.rs\""))
                    })
                });
            assert!(declared, "no module declares {}", file.display());
        }
    }
}

/// Returns the anchors of a page's headings.
fn anchors(page: &Path) -> BTreeSet<String> {
    let anchor = |heading: &str| {
        let kept = heading.trim_start_matches('#').trim().to_lowercase();
        kept.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "")
            .replace(' ', "-")
    };
    read(page)
        .lines()
        .filter(|line| line.starts_with('#'))
        .map(anchor)
        .collect()
}

#[test]
fn links_lead_somewhere_and_every_page_is_in_the_book() {
    let (root, mut broken) = (root(), Vec::new());
    let (book, contents) = (
        files(&root.join("docs"), "md"),
        read(&root.join("docs/SUMMARY.md")),
    );
    for page in book.iter().filter(|it| !it.ends_with("SUMMARY.md")) {
        let name = page.strip_prefix(root.join("docs")).unwrap().display();
        assert!(
            contents.contains(&format!("({name})")),
            "SUMMARY.md lacks {name}"
        );
    }
    let others = [
        "README.md",
        "CONTRIBUTING.md",
        "SECURITY.md",
        "crates/ringwright/examples/lockd/README.md",
        "crates/daemon/monitoring/README.md",
    ];
    for page in book.into_iter().chain(others.map(|it| root.join(it))) {
        let text = read(&page);
        let prose: String = text.split("```").step_by(2).collect();
        let links = prose
            .split("](")
            .skip(1)
            .filter_map(|it| it.split(')').next());
        for link in links.filter(|it| !it.starts_with("http")) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if path.is_empty() {
                page.clone()
            } else {
                page.parent().unwrap().join(path)
            };
            if !target.exists() || !anchor.is_empty() && !anchors(&target).contains(anchor) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

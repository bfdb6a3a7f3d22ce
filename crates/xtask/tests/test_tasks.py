"""Runs `census` and `long` in small repositories of their own. `cargo xtask scripts` runs this."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

XTASK = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(XTASK))
import parts


class Repository(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write(".gitignore", "target\n__pycache__\n")
        for name in "census", "long", "parts.py", "hosts.py", "known-slow.txt":
            self.write(f"crates/xtask/{name}", "")
            shutil.copy(XTASK / name, self.root / "crates/xtask")
        self.git("init", "--quiet")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.root / name).open("a") as file:
            file.write(text)

    def git(self, *words):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *identity, *words], cwd=self.root, text=True)

    def task(self, name, *words):
        environment = {**os.environ, "CARGO_TARGET_DIR": "target"}
        command = [self.root / "crates/xtask" / name, *words]
        return subprocess.run(command, env=environment, capture_output=True, text=True)


class Census(Repository):
    def setUp(self):
        super().setUp()
        self.write("Cargo.toml", '[workspace]\nresolver = "3"\nmembers = ["a", "b"]\n')
        self.write("Cargo.toml", 'default-members = ["a"]\n')
        for name in "ab":
            self.write(f"{name}/Cargo.toml", f'[package]\nname = "{name}"\nedition = "2024"\n')
            self.write(f"{name}/Cargo.toml", "[features]\nextra = []\n")
            self.write(f"{name}/src/lib.rs", "#[test]\nfn works() {}\n")
        # Only a library that something else uses is built apart from its tests.
        self.write("a/tests/uses.rs", "")

    def census(self, others="b"):
        (self.root / ".cargo/config.toml").unlink(missing_ok=True)
        self.write(".cargo/config.toml", f'alias.test-others = "test -p {others}"\n')
        subprocess.run(["cargo", "generate-lockfile", "--quiet"], cwd=self.root, check=True)
        return self.task("census")

    def assert_finds(self, problem, others="b"):
        result = self.census(others)
        self.assertEqual(result.returncode, 1)
        self.assertIn(problem, result.stderr)

    def test_complete_selections_pass(self):
        result = self.census()
        self.assertEqual(result.stdout, "each of 2 test functions is in one test program\n")

    def test_packages_in_neither_or_both_selections_are_found(self):
        self.assert_finds("a/src/lib.rs: its tests run 2 times", others="a")
        self.assert_finds("b/src/lib.rs: no test program has its tests", others="a")

    def test_a_test_behind_a_feature_is_found_although_another_has_its_name(self):
        self.write("a/src/lib.rs", '#[cfg(feature = "extra")]\nmod m {\n#[test]\nfn works() {}\n}')
        self.assert_finds("a/src/lib.rs: the test works isn't compiled")

    def test_a_file_that_no_module_declares_is_found(self):
        self.write("b/src/lost.rs", "#[tokio::test]\nasync fn lost() {}\n")
        self.assert_finds("b/src/lost.rs: no test program has its tests")

    def test_a_name_that_the_filter_for_long_tests_skips_is_found(self):
        self.write("b/src/lib.rs", "#[test]\n#[ignore]\nfn too_long_to_keep() {}\n")
        self.assert_finds("too_long_to_keep: the gate skips this name")

    def test_a_library_with_two_sets_of_features_is_found(self):
        self.write("b/Cargo.toml", '[dependencies]\na = { path = "../a", features = ["extra"] }\n')
        self.assert_finds("a is built twice")


class ReleaseCheck(Repository):
    def setUp(self):
        super().setUp()
        self.write("crates/xtask/parts.py", """
PARTS = [Part(it, "", f"echo {it} >>target/ran; test ! -e {it}/broken", (it,)) for it in "ab"]
""")

    def commit(self, name, message="change"):
        self.write(name, "a line\n")
        self.git("add", ".")
        self.git("commit", "--quiet", "--message", message)
        return self.git("rev-parse", "--short=8", "HEAD").strip()

    def check(self, *words):
        """Returns the exit status, the parts that ran, and the report."""
        ran = self.root / "target/ran"
        ran.parent.mkdir(exist_ok=True)
        ran.write_text("")
        status = self.task("long", *words).returncode
        report = (self.root / "target/long/report.md").read_text()
        return status, sorted(ran.read_text().split()), report

    def test_it_repeats_only_parts_whose_inputs_changed_and_names_their_commits(self):
        first = self.commit("a/code")
        self.assertEqual(self.check()[:2], (0, ["a", "b"]))
        self.assertEqual(self.check()[:2], (0, []))
        second = self.commit("b/code", "change\n\nRepeat: none")
        status, _, report = self.check("--report")
        self.assertEqual(status, 1)
        self.assertIn(f"| b | 1 passed on earlier code | {first} (1) |", report)
        status, ran, report = self.check()
        self.assertEqual((status, ran), (0, ["b"]))
        self.assertIn(f"| a | 1 passed | {first} (1) |", report)
        self.assertIn(f"| b | 1 passed | {second} (1) |", report)
        self.assertIn(f"Jobs that ran on the current commit, {second}: 1.", report)
        self.assertEqual(self.git("status", "--porcelain"), "")

    def test_a_failed_job_fails_the_check_and_runs_again(self):
        self.commit("a/broken")
        self.assertEqual(self.check()[:2], (1, ["a", "b"]))
        self.assertEqual(self.check()[:2], (1, ["a"]))


class Book(unittest.TestCase):
    def test_the_book_lists_each_part(self):
        page = (XTASK / "../../docs/internals/releasing.md").read_text()
        rows = []
        for part in parts.PARTS:
            is_search = part.arguments[0].startswith("0..")
            seeds = f": {int(part.arguments[-1].split('..')[1]):,} seeds" if is_search else ""
            rows.append(f"| {part.name} | {part.lane} | {part.subject}{seeds} |")
        self.assertEqual([it for it in page.splitlines() if it.startswith("| ")][1:], rows)

"""Tests what `make` does where programs are missing, with a PATH that has only stand-ins."""

import json
import os
import re
import runpy
import shutil
import subprocess
import tempfile
import unittest
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path
from unittest.mock import patch

import tomllib

import system_packages


class Machine(unittest.TestCase):
    """Has a current toolchain, and a user who is not root."""

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("make", "realpath", "sed", "sh"):
            (self.folder / name).symlink_to(shutil.which(name) or name)
        self.enterContext(patch.dict(os.environ, {"PATH": str(self.folder)}, clear=True))
        self.user = self.enterContext(patch("os.geteuid", return_value=1000))
        self.output = self.enterContext(redirect_stdout(StringIO()))

        for name in ("apt-get", "c++", "cc", "npm", "perl", "rustup"):
            self.provide(name)
        self.provide("id", "1000")
        self.provide("cargo", "cargo 1.200.0-nightly (f2d3ce0bd 2026-03-21)")
        self.provide("node", "v26.0.0")
        self.provide("python3", "Python 3.11.2")

    def provide(self, name: str, output: str = "") -> None:
        program = self.folder / name
        program.write_text(f'#!/bin/sh\necho "{name} $*" >>"$PATH/calls"\nprintf "{output}"\n')
        program.chmod(0o755)

    def remove(self, *names: str) -> None:
        for name in names:
            (self.folder / name).unlink()

    def calls(self) -> str:
        calls = self.folder / "calls"
        return calls.read_text() if calls.exists() else ""


class Toolchain(Machine):
    def errors(self, *arguments: str) -> str:
        done = subprocess.run(["make", *arguments], capture_output=True, text=True, check=False)
        errors = "\n".join(re.findall("^error: (.*)", done.stderr, re.MULTILINE))
        assert bool(done.returncode) == bool(errors), done.stderr
        return errors

    def test_debian_12_gets_a_sentence_each_before_any_build_or_install(self) -> None:
        self.provide("cargo", "cargo 1.65.0")
        self.provide("node", "v18.20.4")
        self.provide("id", "0")
        self.remove("rustup", "python3")
        for goal in ("run", "build", "install", "dist", "test"):
            rust, node = self.errors(goal).splitlines()
            assert rust.endswith("found 1.65: install it from https://rustup.rs")
            assert "found 18.20: install it" in node
        assert not re.search("cargo build|apt-get", self.calls())

    def test_missing_programs_are_named(self) -> None:
        self.remove("cargo", "node", "cc")
        assert re.match("(?s).*Rust.*none.*Node.js.*none.*C compiler", self.errors("build"))

    def test_packing_a_built_program_needs_no_compiler(self) -> None:
        self.remove("cargo", "node", "cc")
        assert not self.errors("dist", "PROGRAM=needle")

    def test_a_comparison_refuses_an_unknown_profile_before_any_build(self) -> None:
        for name in ("base", "quick", ""):
            errors = self.errors("bench", f"IN={name}", "PROFILE=x", "BASE=needle")
            assert errors == "PROFILE=x is not supported: use dev, tuning or release"
        assert not re.search("cargo (bench|build|test)", self.calls())

    def test_the_demo_needs_no_python_perl_or_cxx(self) -> None:
        self.remove("python3", "perl", "c++")
        self.provide("needle")
        assert not self.errors("run", f"DEV_PROGRAM={self.folder}/needle")
        assert re.search("cargo build .*--no-default-features.*\nneedle demo", self.calls())

    def test_the_oldest_node_is_that_of_the_ui(self) -> None:
        package = json.loads(Path("web/ui/package.json").read_bytes())
        oldest = int(package["engines"]["node"].removeprefix(">="))
        assert f"NODE_MIN: u32 = {oldest};" in Path("web/build.rs").read_text(encoding="utf-8")
        for major in (oldest - 1, oldest, oldest + 1):
            self.provide("node", f"v{major}.0.0")
            assert bool(self.errors("build")) == (major < oldest), major

    def test_versions_of_rust_compare_as_numbers(self) -> None:
        self.provide("cargo", "cargo 1.99.0")
        assert "found 1.99: run `rustup update" in self.errors("build")

    def test_root_gets_node_from_apt_only_if_that_is_recent(self) -> None:
        self.provide("id", "0")
        self.remove("node")
        for version in ("20.19.2", "26.1.0"):
            self.provide("apt-cache", f"nodejs:\n  Candidate: {version}+dfsg-1")
            self.errors("test")
            assert ("nodejs npm" in self.calls()) == (version == "26.1.0")


class Runner(Machine):
    def lack(self, *missing: str) -> None:
        self.enterContext(patch("needs.is_met", lambda need: need not in missing))

    def make_test(self) -> None:
        self.remove("sh")
        for name in ("sh", "cargo", "python3"):
            self.provide(name)
        self.run_tests = self.enterContext(patch("cargo.test"))
        self.enterContext(patch("cargo.list_tests", return_value=["needle::cluster a"] * 2))
        self.enterContext(patch("cargo.CARGO", ["cargo"]))
        self.enterContext(patch("cargo.build_with_demo"))
        self.enterContext(patch("sys.argv", ["runner", "test"]))
        runpy.run_path("tests/runner/__main__.py", run_name="__main__")

    def test_the_rest_runs_and_the_last_line_installs_what_is_missing(self) -> None:
        self.lack("PostgreSQL", "PgBouncer", "venv", "Clippy", "rustfmt", "FUSE", "libssl")
        self.make_test()
        [selection] = self.run_tests.call_args.args[0]
        assert selection[-1].startswith("--filterset=all() - (binary(cluster))")
        assert "pager" not in selection[-1]
        assert not re.search("cargo fmt|lint-python", self.calls())
        assert " tests of cluster (needs PostgreSQL)" in self.output.getvalue()
        assert self.output.getvalue().endswith(
            "  sudo apt-get update && sudo apt-get install --no-install-recommends "
            "postgresql python3-venv pgbouncer && rustup component add clippy rustfmt\n"
        )

    def test_apt_is_not_offered_for_a_component_of_rust(self) -> None:
        self.remove("rustup")
        assert system_packages.advice({"nginx", "Clippy", "rustfmt"}).endswith(
            "--no-install-recommends nginx\n\n"
            "Install Clippy and rustfmt from the same source and in the same version as Rust.\n"
        )

    def test_a_required_need_fails_before_any_other_step(self) -> None:
        for variable, need in (("CI", "nginx"), ("CI", "Clippy"), ("NO_SKIPS", "FUSE")):
            self.lack(need)
            failure = self.assertRaisesRegex(SystemExit, need)  # noqa: PT027
            with patch.dict(os.environ, {variable: "1"}), failure:
                self.make_test()
        assert not self.calls()

    def test_ci_needs_neither_root_nor_what_only_saves_time(self) -> None:
        os.environ["CI"] = "1"
        self.lack("FUSE", "libssl", "pkg-config")
        system_packages.require("test")
        self.make_test()
        assert "To install" not in self.output.getvalue()

    def test_only_root_installs_and_only_for_its_goal(self) -> None:
        self.lack("nginx", "libssl", "Redis", "systemd", "Clippy")
        system_packages.install("test")
        assert not self.calls()
        self.user.return_value = 0
        system_packages.install("test")
        assert self.calls().endswith("--no-install-recommends libssl-dev nginx\n")


class Profiles(unittest.TestCase):
    def test_an_ignored_test_runs_in_soak_unless_it_runs_in_interop(self) -> None:
        profiles = tomllib.loads(Path(".config/nextest.toml").read_text())["profile"]
        interop = profiles["interop"]["default-filter"]
        assert profiles["soak"]["default-filter"].startswith(f"not ({interop}")


if __name__ == "__main__":
    unittest.main()

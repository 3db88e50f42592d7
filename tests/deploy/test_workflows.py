"""Checks the GitHub workflows and the shell scripts, without running them."""

import subprocess
from pathlib import Path

import yaml

REPOSITORY = Path(__file__).resolve().parents[2]
WORKFLOWS = REPOSITORY / ".github/workflows"
RELEASE_JOBS = yaml.safe_load((WORKFLOWS / "release.yml").read_text())["jobs"]
SCRIPTS = [".cargo/*.sh", ".ci/run", "deploy/**/*.sh", "deploy/dist/debian/p*", "tests/**/*.sh"]


def test_actionlint_accepts_the_workflows() -> None:
    # It passes the script of each step to shellcheck.
    subprocess.run(["actionlint", *WORKFLOWS.glob("*.yml")], check=True)


def test_shellcheck_accepts_the_scripts() -> None:
    scripts = [path for pattern in SCRIPTS for path in REPOSITORY.glob(pattern)]
    subprocess.run(["shellcheck", "--severity=warning", *scripts], check=True)


def test_publishing_waits_for_all_other_jobs() -> None:
    publishing = {name for name in RELEASE_JOBS if name.startswith("publish-")}
    assert publishing
    for name in publishing:
        assert set(RELEASE_JOBS[name]["needs"]) == RELEASE_JOBS.keys() - publishing


def test_a_release_tests_its_packages_without_skips() -> None:
    jobs = [job for name, job in RELEASE_JOBS.items() if name.startswith("packages-")]
    assert jobs
    for job in jobs:
        commands = [step.get("run", "") for step in job["steps"]]
        assert any(it.startswith("NO_SKIPS=1 sh tests/packages/run.sh") for it in commands)

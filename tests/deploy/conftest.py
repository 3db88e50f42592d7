"""Gives each test its own processes, and its own namespace on a shared API server."""

import secrets
from collections.abc import Iterator
from pathlib import Path

import pytest

from chart import Namespace, start_control_plane
from machine import Machine

pytest.register_assert_rewrite("installation", "kubelet")


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    """End the processes of a test with it."""
    with Machine(tmp_path) as machine:
        yield machine


@pytest.fixture(scope="session")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Run the control plane."""
    with Machine(tmp_path_factory.mktemp("kubernetes")) as machine:
        yield start_control_plane(machine)


@pytest.fixture
def namespace(kubeconfig: str) -> Namespace:
    """Create a namespace that admits only pods without privileges."""
    namespace = Namespace(f"test-{secrets.token_hex(4)}", kubeconfig)
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    metadata = {"name": namespace.name, "labels": labels}
    manifest = {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}
    namespace.run("kubectl", "create", "--filename=-", stdin=manifest)
    return namespace

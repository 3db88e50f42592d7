"""Runs the pods of a namespace on Podman.

Podman applies their users, mounts, limits and security contexts. It takes no StatefulSet, Service
or `fsGroup`, so this module adds the names, volumes and variables that Kubernetes would provide.
"""

import copy
import json
import os
import re
import secrets
import socket
import ssl
from pathlib import Path

import podman
from chart import Namespace, selects
from commands import attempt, run
from installation import Installation
from machine import Json, Machine, add_host

NETWORK = "pods"
SUBNET = "10.90.0"
PROBES = ("startupProbe", "livenessProbe", "readinessProbe")


class Kubelet:
    """Runs the pods of the release as they are now."""

    def __init__(self, machine: Machine, namespace: Namespace) -> None:
        """Read the objects, and give pods and Services their addresses."""
        self.machine = machine
        self.domain = f"{namespace.name}.svc"
        self.secrets = namespace.secrets()
        self.claims = namespace.objects("persistentvolumeclaims")
        self.pods = {
            f"{name}-{number}": workload["spec"]["template"]
            for name, workload in namespace.objects("statefulsets,daemonsets").items()
            for number in range(workload["spec"].get("replicas", 1))
        }
        self.servers = [name for name in self.pods if self.ports(name)]
        self.ips = {name: f"{SUBNET}.{10 + number}" for number, name in enumerate(self.pods)}
        self.endpoints: list[tuple[str, int]] = []
        for name, service in namespace.objects("services").items():
            self._route(f"{name}.{self.domain}", service["spec"])
        self.ca = None
        if tls := self.secrets.get("needle-tls"):
            self.ca = machine.folder / "ca.crt"
            self.ca.write_text(tls["ca.crt"])
        if attempt("podman", "network", "exists", NETWORK).returncode != 0:
            run("podman", "network", "create", "--disable-dns", f"--subnet={SUBNET}.0/24", NETWORK)

    def start_servers(self, token_secret: str = "needle-tokens") -> Installation:
        """Start the servers, and wait until all their probes pass."""
        for name in self.servers:
            self.start(name)
        for name in self.servers:
            for kind in PROBES:
                self.machine.poll_url(self.probe_url(name, kind), self.ca)
        scheme = "https" if self.ca else "http"
        ingest = f"{scheme}://needle-ingest.{self.domain}"
        query = f"{scheme}://needle.{self.domain}:7117"
        tokens = self.secrets[token_secret]
        return Installation(query, f"{ingest}:7117", f"{ingest}:4318", tokens, self.ca)

    def start(self, name: str) -> None:
        """Start a pod."""
        spec = copy.deepcopy(self.pods[name]["spec"])
        # A server that exits must fail the test.
        spec["restartPolicy"] = "Never"
        spec["volumes"] = [self._host_volume(name, volume) for volume in spec["volumes"]]
        for container in [*spec.get("initContainers", []), *spec["containers"]]:
            self._resolve(name, container)
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}

        # The neighbours of a replaced pod still know the hardware address of its IP address.
        ip = self.ips[name]
        hardware = f"02:00:{socket.inet_aton(ip).hex(':')}"
        network = [f"--network={NETWORK}", f"--ip={ip}", f"--mac-address={hardware}"]
        run("podman", "kube", "play", *network, "-", stdin=json.dumps(pod))
        podman.keep_gateway_address(NETWORK)

    def stop(self, name: str, code: int = 0) -> None:
        """Delete a pod, and expect this exit code after SIGTERM."""
        run("podman", "stop", "--time=60", f"{name}-needle")
        assert int(podman.inspect(f"{name}-needle", ".State.ExitCode")) == code
        run("podman", "pod", "rm", "--force", "--time=0", name)

    def execute(self, name: str, *arguments: str) -> str:
        """Do what `kubectl exec POD -- needle ARGUMENTS` does."""
        return run("podman", "exec", f"{name}-needle", "needle", *arguments)

    def update_secrets(self, name: str) -> None:
        """Write the present Secrets into the volumes of a running pod."""
        for volume in self.pods[name]["spec"]["volumes"]:
            if "secret" in volume:
                self._host_volume(name, volume)

    def probe_url(self, name: str, kind: str) -> str:
        """Return what a probe of a pod asks for."""
        probe = self.pods[name]["spec"]["containers"][0][kind]["httpGet"]
        host = f"{name}.needle-peers.{self.domain}.cluster.local"
        return (
            f"{probe['scheme'].lower()}://{host}:{self.ports(name)[probe['port']]}{probe['path']}"
        )

    def assert_certificate_covers_all_names(self) -> None:
        """Connect to each address of the Services."""
        context = ssl.create_default_context(cafile=self.ca)
        assert self.endpoints
        for host, port in self.endpoints:
            with socket.create_connection((host, port)) as plain:
                context.wrap_socket(plain, server_hostname=host).close()

    def ports(self, name: str) -> dict[str, int]:
        """Return the ports of a pod by their names."""
        ports = self.pods[name]["spec"]["containers"][0].get("ports", [])
        return {port["name"]: port["containerPort"] for port in ports}

    def node_folder(self, path: str) -> Path:
        """Return a folder of the node, which outlives pods."""
        folder = self.machine.folder / "node" / path.lstrip("/")
        folder.mkdir(parents=True, exist_ok=True)
        return folder

    def _route(self, host: str, service: Json) -> None:
        pods = [name for name, pod in self.pods.items() if selects(service["selector"], pod)]
        hosts = {host: pods[0]}
        if service["clusterIP"] == "None":
            hosts = {f"{name}.{host}.cluster.local": name for name in pods}
        for host_name, pod in hosts.items():
            add_host(host_name, self.ips[pod])
            open_ports = self.ports(pod).values()
            ports = [port["port"] for port in service["ports"]]
            self.endpoints += [(host_name, port) for port in ports if port in open_ports]

    def _resolve(self, name: str, container: Json) -> None:
        """Replace references by their values."""
        # The tests make the probes themselves, and Podman would publish the ports.
        for key in (*PROBES, "lifecycle", "ports"):
            container.pop(key, None)
        variables: dict[str, str] = {}
        for source in container.pop("envFrom", []):
            variables.update(self.secrets[source["secretRef"]["name"]])

        def expand(text: str) -> str:
            return re.sub(r"\$\((\w+)\)", lambda it: variables[it[1]], text)

        for variable in container.get("env", []):
            variables[variable["name"]] = expand(self._value(name, variable))
        container["env"] = [{"name": key, "value": value} for key, value in variables.items()]
        container["args"] = [expand(word) for word in container.get("args", [])]

    def _value(self, name: str, variable: Json) -> str:
        if "value" in variable:
            return str(variable["value"])
        if secret := variable["valueFrom"].get("secretKeyRef"):
            return self.secrets[secret["name"]][secret["key"]]
        assert variable["valueFrom"]["fieldRef"]["fieldPath"] == "metadata.name"
        return name

    def _host_volume(self, name: str, volume: Json) -> Json:
        """Prepare the folder of a volume, with the modes of Kubernetes' `pkg/volume`."""
        group = self.pods[name]["spec"]["securityContext"].get("fsGroup", 0)
        if "hostPath" in volume:
            folder = self.node_folder(volume["hostPath"]["path"])
        elif secret := volume.get("secret"):
            folder = self.node_folder(f"pods/{name}/{volume['name']}")
            _write_secret(folder, secret, self.secrets[secret["secretName"]], group)
        else:
            claim = volume.get("persistentVolumeClaim")
            uid = self.claims[claim["claimName"]]["metadata"]["uid"] if claim else None
            folder = self.node_folder(f"volumes/{uid or secrets.token_hex(4)}")
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
        return {"name": volume["name"], "hostPath": {"path": str(folder), "type": "Directory"}}


def _write_secret(folder: Path, secret: Json, data: dict[str, str], group: int) -> None:
    """Replace all files at once through the link `..data` (Kubernetes' atomic_writer.go)."""
    version = folder / f"..{secrets.token_hex(4)}"
    version.mkdir()
    for item in secret.get("items", [{"key": key, "path": key} for key in data]):
        file = version / item["path"]
        file.write_text(data[item["key"]])
        file.chmod(secret["defaultMode"])
        os.chown(file, 0, group)
        if not (folder / file.name).is_symlink():
            (folder / file.name).symlink_to(f"..data/{file.name}")
    (folder / "..new").symlink_to(version.name)
    (folder / "..new").replace(folder / "..data")

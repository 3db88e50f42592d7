"""Does the work of the kubelet and of the cluster's DNS for the objects of a namespace."""

import re
import secrets
import socket
import ssl

from chart import Namespace, selects
from commands import run
from installation import Installation
from machine import PROGRAM, Container, Json, Machine, image_variables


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
        for name, service in namespace.objects("services").items():
            self._route(f"{name}.{self.domain}", service["spec"])
        self.ca = None
        if tls := self.secrets.get("needle-tls"):
            self.ca = machine.folder / "ca.crt"
            self.ca.write_text(tls["ca.crt"])

    def start_servers(self, token_secret: str = "needle-tokens") -> Installation:
        """Start the servers, and wait until all their probes pass."""
        for name in self.servers:
            self.start(name)
        for name in self.servers:
            for kind in ("startupProbe", "livenessProbe", "readinessProbe"):
                self.machine.poll_url(self.probe_url(name, kind), self.ca)
        query, ingest, otlp = (
            f"{'https' if self.ca else 'http'}://localhost:"
            + str(self.machine.ports[f"needle{suffix}.{self.domain}:{port}"])
            for suffix, port in [("", 7117), ("-ingest", 7117), ("-ingest", 4318)]
        )
        return Installation(query, ingest, otlp, self.secrets[token_secret], self.ca)

    def start(self, name: str) -> None:
        """Start a pod."""
        pod = self.pods[name]["spec"]
        for first in pod.get("initContainers", []):
            run(*self.machine.command(self._container(name, first)))
        self.machine.start(self._container(name, pod["containers"][0]))

    def execute(self, name: str, *arguments: str) -> str:
        """Do what `kubectl exec POD -- needle ARGUMENTS` does."""
        container = self._container(name, self.pods[name]["spec"]["containers"][0])
        return run(*self.machine.command(container, PROGRAM, *arguments))

    def probe_url(self, name: str, kind: str) -> str:
        """Return what a probe of a pod asks for."""
        probe = self.pods[name]["spec"]["containers"][0][kind]["httpGet"]
        port = self.ports(name)[probe["port"]]
        return f"{probe['scheme'].lower()}://localhost:{port}{probe['path']}"

    def assert_certificate_covers_all_names(self) -> None:
        """Connect to each address of the Services under its real name."""
        context = ssl.create_default_context(cafile=self.ca)
        addresses = [address for address in self.machine.ports if self.domain in address]
        assert addresses
        for address in addresses:
            with socket.create_connection(("127.0.0.1", self.machine.ports[address])) as plain:
                context.wrap_socket(plain, server_hostname=address.split(":")[0]).close()

    def ports(self, name: str) -> dict[str, int]:
        """Return the local ports of a pod by their names."""
        ports = self.pods[name]["spec"]["containers"][0].get("ports", [])
        return {it["name"]: self.machine.listen(f"{name}:{it['containerPort']}") for it in ports}

    def _route(self, host: str, service: Json) -> None:
        pods = [name for name, pod in self.pods.items() if selects(service["selector"], pod)]
        routes = self.machine.ports
        for port in service["ports"]:
            if service["clusterIP"] != "None":
                routes[f"{host}:{port['port']}"] = self.ports(pods[0])[port["targetPort"]]
                continue
            for name in pods:
                if local := routes.get(f"{name}:{port['port']}"):
                    routes[f"{name}.{host}.cluster.local:{port['port']}"] = local

    def _container(self, name: str, spec: Json) -> Container:
        variables = image_variables()
        for source in spec.get("envFrom", []):
            variables.update(self.secrets[source["secretRef"]["name"]])
        for variable in spec.get("env", []):
            variables[variable["name"]] = self._value(name, variable)
        words = [*spec.get("command", [PROGRAM]), *spec.get("args", [])]
        command = [re.sub(r"\$\((\w+)\)", lambda it: variables[it[1]], word) for word in words]
        volumes = {volume["name"]: volume for volume in self.pods[name]["spec"]["volumes"]}
        mounts = {
            mount["mountPath"]: self.machine.volume(self._prepare(name, volumes[mount["name"]]))
            for mount in spec["volumeMounts"]
        }
        return Container(name, command, variables, mounts)

    def _value(self, name: str, variable: Json) -> str:
        if "value" in variable:
            return str(variable["value"])
        if secret := variable["valueFrom"].get("secretKeyRef"):
            return self.secrets[secret["name"]][secret["key"]]
        assert variable["valueFrom"]["fieldRef"]["fieldPath"] == "metadata.name"
        return name

    def _prepare(self, name: str, volume: Json) -> str:
        if "hostPath" in volume:
            return str(volume["hostPath"]["path"])
        if claim := volume.get("persistentVolumeClaim"):
            return str(self.claims[claim["claimName"]]["metadata"]["uid"])
        # Any other volume ends with its pod.
        own = f"{name}/{secrets.token_hex(4)}/{volume['name']}"
        if secret := volume.get("secret"):
            data = self.secrets[secret["secretName"]]
            folder = self.machine.volume(f"{own}/..data")
            for item in secret.get("items", [{"key": key, "path": key} for key in data]):
                file = folder / item["path"]
                file.write_text(data[item["key"]])
                file.chmod(secret["defaultMode"])
                (folder.parent / file.name).symlink_to(f"..data/{file.name}")
        return own

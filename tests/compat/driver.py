"""Runs a case of `cases.txt`, and returns its answer."""

from __future__ import annotations

import json
import re
import shlex
import signal
import socket
import time
import urllib.request
from pathlib import Path

from answers import Answer, masked, parse, reduced, value_at
from api_client import Client, encoded
from cases import Case
from inputs import bodies
from kafka_topic import Topic
from parquet_footer import parquet_columns
from program import DEADLINE_SECONDS, Program
from wire import grpc_call

POLL_SECONDS = 0.05
CONTENT_TYPES = {".json": "application/json", ".pb": "application/x-protobuf"}


class Driver:
    """Holds what the cases of one scenario share: the program, the variables and a Kafka topic."""

    def __init__(self, program: Program) -> None:
        self.program = program
        self.folder = program.folder
        self.kind = "cluster" if program.catalog else "machine"
        self.variables: dict[str, str] = {}
        # The standard error of the last case. A failure shows it, and nothing compares it.
        self.messages = ""
        self.topic = Topic()
        # This port accepts connections, and never answers.
        self.silent_port = socket.create_server(("127.0.0.1", 0))
        for name, content in bodies().items():
            (self.folder / name).write_bytes(content)

    def close(self) -> None:
        self.topic.shutdown()
        self.topic.server_close()
        self.silent_port.close()

    def answer(self, case: Case) -> Answer:
        """Runs a case, and applies its options to the result."""
        answer = self.run(case)
        for condition in case.values("until"):
            place, _, value = condition.partition(" ")
            deadline = time.monotonic() + DEADLINE_SECONDS
            while value_at(answer.get("body"), place) != json.loads(value):
                if time.monotonic() > deadline:
                    raise TimeoutError(f"no {condition} in {answer}")
                time.sleep(POLL_SECONDS)
                answer = self.run(case)
        if "body" in answer:
            answer["body"] = reduced(case, answer["body"], self.variables)
        return dict(masked(answer, case.words("varies")))

    def expand(self, text: str) -> str:
        """Replaces each `${name}` with the value of its variable."""
        values = self.variables | {
            "folder": str(self.folder),
            "binary": "\0\1\2\3" * 4,
            "kafka": f"127.0.0.1:{self.topic.server_address[1]}",
            "silent": f"127.0.0.1:{self.silent_port.getsockname()[1]}",
        }
        return re.sub(r"\$\{(\w+)\}", lambda name: values[name[1]], text)

    def run(self, case: Case) -> Answer:
        self.messages = ""
        line = self.expand(case.line)
        token = self.variables.get("admin", "")
        if line.startswith("as "):
            _, name, line = line.split(" ", 2)
            token = "" if name == "nobody" else self.variables[name]
        body = self.expand("".join(f"{text}\n" for text in case.body)).encode()
        kind = "application/json" if body.startswith((b"{", b"[")) else "text/plain"
        if file := re.fullmatch(r"(.*) < (\S+\.(?:json|pb|msgpack))", line):
            line = file[1]
            body = (self.folder / file[2]).read_bytes()
            kind = CONTENT_TYPES.get(Path(file[2]).suffix, kind)
        verb, _, rest = line.partition(" ")
        if verb == "needle":
            return self.command(case, shlex.split(rest), token, body)
        if verb in ("grpc", "tcp", "udp"):
            return self.send(verb, rest, token, body)
        if verb in ("find", "table", "sql"):
            client = self.client(case, token, "")
            return {"find": client.find, "table": client.table, "sql": client.sql}[verb](rest)
        if verb.isupper():
            client = self.client(case, token, kind if body else "")
            if key := case.value("pages"):
                return client.pages(encoded(rest), key)
            return client.request(verb, encoded(rest), body)
        return self.control(verb, rest, body)

    def client(self, case: Case, token: str, content_type: str) -> Client:
        headers = {"authorization": f"Bearer {token}"} if token else {}
        if content_type:
            headers["content-type"] = content_type
        for header in case.values("header"):
            name, _, value = self.expand(header).partition(": ")
            headers[name] = value
        address = self.program.addresses[case.value("to") or "http"]
        return Client(address, headers, case.value("reads"), int(case.value("first") or 0))

    def command(self, case: Case, arguments: list[str], token: str, stdin: bytes) -> Answer:
        variables = {"NEEDLE_TOKEN": token} if token else {}
        variables |= dict(pair.split("=", 1) for pair in case.values("env"))
        arguments = [self.first_file(it) if it.endswith("*.parquet") else it for it in arguments]
        answer: Answer = {}
        if count := case.value("first"):
            output = self.program.first_lines(arguments, variables, int(count))
        else:
            result = self.program.run(arguments, variables, stdin)
            output = result.stdout
            answer["exit"] = result.returncode
            self.messages = result.stderr.decode(errors="replace")
        if form := case.value("reads") or form_of(arguments):
            answer["body"] = parse(form, output)
        return answer

    def send(self, protocol: str, target: str, token: str, body: bytes) -> Answer:
        """Sends a message that is not HTTP/1."""
        listener = "otlp-grpc" if protocol == "grpc" else target
        host, port = self.program.addresses[listener].split(":")
        kind = socket.SOCK_DGRAM if protocol == "udp" else socket.SOCK_STREAM
        with socket.socket(type=kind) as link:
            link.settimeout(DEADLINE_SECONDS)
            link.connect((host, int(port)))
            if protocol == "grpc":
                return grpc_call(link, target, token, body)
            link.sendall(body)
            return {"body": link.recv(1024).hex()} if target == "forward" else {}

    def has_no_lag(self) -> bool:
        """Waits until the server has stored all that it has fetched from Kafka."""
        token = self.variables.get("admin")
        request = urllib.request.Request(
            f"http://{self.program.addresses['http']}/metrics",
            headers={"authorization": f"Bearer {token}"} if token else {},
        )
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        deadline = time.monotonic() + DEADLINE_SECONDS
        while time.monotonic() < deadline:
            with opener.open(request, timeout=DEADLINE_SECONDS) as page:
                if re.search(rb"(?m)^needle_kafka_lag\{.*\} 0$", page.read()):
                    return True
            time.sleep(POLL_SECONDS)
        return False

    def control(self, verb: str, rest: str, body: bytes) -> Answer:
        """Runs a case that is neither a request nor a command."""
        if verb == "serve":
            return {"body": dict.fromkeys(self.program.serve(shlex.split(rest)), "listens")}
        if verb in ("stop", "kill"):
            return {"exit": self.program.end(signal.SIGTERM if verb == "stop" else signal.SIGKILL)}
        if verb == "flags":
            return {"body": dict(self.program.flags())}
        if verb == "columns":
            return {"body": self.columns(rest)}
        if verb == "files":
            return {"body": sorted(file.read_bytes().hex() for file in self.folder.glob(rest))}
        if verb == "consumed":
            return {"body": self.topic.is_read(DEADLINE_SECONDS) and self.has_no_lag()}
        if verb == "topic":
            self.topic.offer(body.splitlines())
        elif verb == "write":
            (self.folder / rest).write_bytes(body)
        elif verb == "append":
            for name in rest.split():
                with (self.folder / name).open("ab") as file:
                    file.write(body)
        elif verb == "let":
            name, _, value = rest.partition(" ")
            self.variables[name] = value
        else:
            raise ValueError(f"cases.txt: unknown kind of case: {verb}")
        return {}

    def first_file(self, pattern: str) -> str:
        return str(min(self.folder.glob(pattern)).relative_to(self.folder))

    def columns(self, pattern: str) -> dict[str, str]:
        """Returns the columns of some Parquet files, each with all its types."""
        types: dict[str, set[str]] = {}
        for file in self.folder.glob(pattern):
            for name, kind in parquet_columns(file.read_bytes()).items():
                types.setdefault(name, set()).add(kind)
        return {name: " or ".join(sorted(types[name])) for name in sorted(types)}


def form_of(arguments: list[str]) -> str:
    """Returns the form of the output that scripts can rely on, if the flags choose one."""
    if "-o" in arguments:
        name = arguments[arguments.index("-o") + 1]
        forms = {"json": "jsonl", "otlp": "jsonl", "raw": "lines", "line": "lines"}
        return "" if name in ("human", "html") else forms.get(name, name)
    if "--json" in arguments:
        return "jsonl"
    return "lines" if {"-c", "-l"} & set(arguments) else ""

"""Describes the instrumented services: `shop`, `worker` and `prices`."""

import subprocess
from dataclasses import dataclass
from pathlib import Path

from commands import TOOLS, WAIT_S, Argument
from ports import Ports
from processes import Process

SOURCES = Path(__file__).resolve().parent / "app"
VENV = TOOLS / "real-app"
PRICES = TOOLS / "prices"

# These detectors read only the own process and host. The default of Node.js also asks the metadata
# addresses of four clouds.
NODE_DETECTORS = "env,host,process,serviceinstance"
PYTHON_DETECTORS = "host,process,otel"
SHOP_THREADS = 24
PRICES_VERSION = "3.2.0"
PRODUCTION_VARIABLES = {
    "SHOP_IS_PRODUCTION": "1",
    "OTEL_LOGS_EXPORTER": "none",
    "OTEL_PYTHON_DISABLED_INSTRUMENTATIONS": "logging",
    "OTEL_BSP_SCHEDULE_DELAY": "1000",
}


@dataclass(frozen=True)
class Release:
    """A version of `shop` and `worker`."""

    version: str
    has_bugs: bool


@dataclass(frozen=True)
class Exporter:
    """Where and how the SDKs send OTLP."""

    url: str
    is_json: bool


@dataclass(frozen=True)
class Services:
    """What all services share: ports, the receiver of OTLP, and the folder for their output."""

    ports: Ports
    exporter: Exporter
    folder: Path
    # In production, the services write JSON logs, export only spans, and have timeouts.
    is_production: bool = False

    def seed_database(self) -> None:
        """Create the tables and their rows, without instrumentation."""
        command: list[Argument] = [VENV / "bin/python", "-m", "shop.seed"]
        variables = self._django_variables()
        subprocess.run(command, env=variables, stdout=subprocess.PIPE, timeout=WAIT_S, check=True)

    def shop(self, release: Release) -> Process:
        """Describe Django in Gunicorn."""
        address = f"127.0.0.1:{self.ports.shop}"
        arguments = ["--bind", address, "--preload", "--no-control-socket", "shop.wsgi"]
        if self.is_production:
            arguments.append(f"--threads={SHOP_THREADS}")
        return self._python("shop", release, [VENV / "bin/gunicorn", *arguments], "Booting worker")

    def worker(self, release: Release) -> Process:
        """Describe Celery's worker."""
        # A process of the default pool would exit without exporting its last spans.
        arguments = ["--app=shop.celery", "worker", "--pool=solo", "--loglevel=INFO"]
        return self._python("worker", release, [VENV / "bin/celery", *arguments], " ready.")

    def backfill(self) -> Process:
        """Describe the batch job that floods the worker. It has no instrumentation."""
        command: list[Argument] = [VENV / "bin/python", "-m", "shop.backfill"]
        return Process(command, self.folder / "backfill.out", self._django_variables(), "started")

    def prices(self) -> Process:
        """Describe Express."""
        variables = {
            **self._sdk_variables("prices", PRICES_VERSION),
            "OTEL_NODE_RESOURCE_DETECTORS": NODE_DETECTORS,
            "OTEL_EXPORTER_OTLP_PROTOCOL": "http/json"
            if self.exporter.is_json
            else "http/protobuf",
            "NODE_PATH": str(PRICES / "node_modules"),
            "NODE_OPTIONS": "--require @opentelemetry/auto-instrumentations-node/register",
            "PRICES_PORT": str(self.ports.prices),
            "POSTGRESQL_PORT": str(self.ports.postgresql),
            "PARTNER_URL": f"http://localhost:{self.ports.partner}",
        }
        command: list[Argument] = ["node", PRICES / "server.cjs"]
        return Process(command, self.folder / "prices.out", variables, "listening")

    def _python(self, name: str, release: Release, command: list[Argument], ready: str) -> Process:
        exporter = "otlp_json_http" if self.exporter.is_json else "otlp_proto_http"
        variables = {
            **self._django_variables(),
            **self._sdk_variables(name, release.version),
            "SHOP_HAS_BUGS": str(int(release.has_bugs)),
            "OTEL_EXPERIMENTAL_RESOURCE_DETECTORS": PYTHON_DETECTORS,
            "OTEL_TRACES_EXPORTER": exporter,
            "OTEL_LOGS_EXPORTER": "none" if self.is_production else exporter,
            "OTEL_INSTRUMENTATION_HTTP_CAPTURE_HEADERS_SERVER_REQUEST": "x-request-id",
            "OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT": "span_only",
            "OTEL_PYTHON_LOG_CODE_ATTRIBUTES": "true",
        }
        log = self.folder / f"{name}-{release.version}.out"
        return Process([VENV / "bin/opentelemetry-instrument", *command], log, variables, ready)

    def _django_variables(self) -> dict[str, str]:
        return {
            "PYTHONPATH": str(SOURCES),
            # The compiled files stay out of the checkout, and serve the next start.
            "PYTHONPYCACHEPREFIX": str(VENV / "pycache"),
            "DJANGO_SETTINGS_MODULE": "shop.settings",
            "POSTGRESQL_PORT": str(self.ports.postgresql),
            "REDIS_PORT": str(self.ports.redis),
            "PRICES_PORT": str(self.ports.prices),
            "OPENAI_BASE_URL": f"http://localhost:{self.ports.model}/v1",
            "OPENAI_API_KEY": "unused",
        }

    def _sdk_variables(self, name: str, version: str) -> dict[str, str]:
        resource = f"service.version={version},deployment.environment.name=production"
        return {
            **(PRODUCTION_VARIABLES if self.is_production else {}),
            "OTEL_SERVICE_NAME": name,
            "OTEL_RESOURCE_ATTRIBUTES": resource,
            "OTEL_EXPORTER_OTLP_ENDPOINT": self.exporter.url,
            "OTEL_METRICS_EXPORTER": "none",
        }

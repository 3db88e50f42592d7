"""Runs PostgreSQL, Redis and nginx."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from ports import Ports
from postgres import Postgres, temporary_postgres
from processes import Process

ACCESS_LOG = "nginx.log"

NGINX_SETTINGS = """
daemon off;
master_process off;
pid nginx.pid;
error_log stderr notice;
events {}
http {
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
    scgi_temp_path temp; uwsgi_temp_path temp;
    log_format request '$remote_addr - $remote_user [$time_local] "$request" $status '
        '$body_bytes_sent "$http_referer" "$http_user_agent" rt=$request_time '
        'request_id=$request_id';
    log_format json escape=json '{"time":"$time_iso8601","remote_addr":"$remote_addr",'
        '"request_id":"$request_id","request":"$request","status":$status,'
        '"body_bytes_sent":$body_bytes_sent,"request_time":$request_time,'
        '"upstream_addr":"$upstream_addr","upstream_response_time":"$upstream_response_time",'
        '"http_user_agent":"$http_user_agent"}';
    server {
        listen 127.0.0.1:NGINX_PORT;
        access_log ACCESS_LOG LOG_FORMAT;
        add_header X-Request-Id $request_id always;
        location / {
            proxy_pass http://127.0.0.1:SHOP_PORT;
            proxy_set_header Host $http_host;
            proxy_set_header X-Request-Id $request_id;
        }
    }
}
"""


@contextmanager
def postgresql(port: int) -> Iterator[Postgres]:
    """Run PostgreSQL with the empty database `shop` until the block ends."""
    with temporary_postgres("shop", "listen_addresses = '127.0.0.1'", port) as server:
        server.execute("CREATE DATABASE shop")
        yield replace(server, database="shop")


def redis(port: int, folder: Path) -> Process:
    """Describe a Redis that saves nothing."""
    return Process(
        ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""],
        folder / "redis.out",
        ready_text="Ready to accept connections",
    )


def nginx(ports: Ports, folder: Path, log_format: str = "request") -> Process:
    """Describe an nginx in front of the shop, and write its settings."""
    settings = NGINX_SETTINGS.replace("NGINX_PORT", str(ports.nginx))
    settings = settings.replace("SHOP_PORT", str(ports.shop)).replace("ACCESS_LOG", ACCESS_LOG)
    (folder / "nginx.conf").write_text(settings.replace("LOG_FORMAT", log_format))
    program = shutil.which("nginx") or "/usr/sbin/nginx"
    return Process(
        [program, "-p", folder, "-c", "nginx.conf", "-e", "stderr"],
        folder / "nginx.out",
        # nginx writes this after it has opened its port.
        ready_text="event method",
    )

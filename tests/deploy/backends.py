"""Starts what a cluster stands on: PostgreSQL and MinIO."""

import secrets
from dataclasses import replace

import boto3  # type: ignore[import-not-found]

from commands import run
from machine import DEPLOY, OWN_IP, Json, Machine, add_host
from postgres import AS_OWNER, temporary_postgres


def start_postgres(machine: Machine, host: str, database: str, password: str) -> str:
    """Start PostgreSQL with TLS and the role of deploy/postgres/role.sql. Return its CA."""
    add_host(host)
    server = machine.enter_context(temporary_postgres("postgres", f"listen_addresses = '{OWN_IP}'"))
    data = server.folder
    names = ["-subj", "/CN=postgres", "-addext", f"subjectAltName=DNS:{host}"]
    files = ["-keyout", f"{data}/server.key", "-out", f"{data}/server.crt"]
    run(*AS_OWNER, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *names, *files)
    (data / "pg_hba.conf").write_text("local all all trust\nhost all all all scram-sha-256\n")
    server.control("--options=-c ssl=on", "restart")

    # As on RDS, the administrator is no superuser.
    server.execute(f"CREATE ROLE owner LOGIN CREATEROLE; CREATE DATABASE {database} OWNER owner;")
    psql = replace(server, user="owner", database=database).psql
    # The script can be repeated, and the last password applies.
    for each in (secrets.token_hex(), password):
        run("env", f"CATALOG_PASSWORD={each}", *psql, f"--file={DEPLOY}/postgres/role.sql")
    return (data / "server.crt").read_text()


def start_minio(machine: Machine, bucket: str, policy: str = "") -> dict[str, str]:
    """Start MinIO as minio:9000. Return the variables of a key that is limited by the policy."""
    add_host("minio")
    address = f"{OWN_IP}:9000"
    key = secrets.token_hex()
    variables = ["MINIO_ROOT_USER=test", f"MINIO_ROOT_PASSWORD={key}"]
    variables += ["MINIO_BROWSER=off", "MINIO_UPDATE=off"]
    server = ["minio", "server", "--address", address]
    machine.spawn("minio", "env", *variables, *server, machine.folder / "minio")
    url = f"http://{address}"
    machine.poll_url(f"{url}/minio/health/cluster")
    aws_client("s3", url, key).create_bucket(Bucket=bucket)
    if not policy:
        return {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": key}
    role = {"RoleArn": "arn:aws:iam::123456789012:role/test", "RoleSessionName": "test"}
    limited = aws_client("sts", url, key).assume_role(**role, Policy=policy)["Credentials"]
    return {
        "AWS_ACCESS_KEY_ID": limited["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": limited["SecretAccessKey"],
        "AWS_SESSION_TOKEN": limited["SessionToken"],
    }


def aws_client(service: str, url: str, key: str = "test") -> Json:
    """Return a client for a local server."""
    return boto3.client(
        service, "us-east-1", endpoint_url=url, aws_access_key_id="test", aws_secret_access_key=key
    )

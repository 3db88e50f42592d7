"""Applies the module to moto, and runs the chart with its outputs and its IAM policy."""

import json
import re
import secrets
import shutil
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml

from backends import aws_client, start_minio, start_postgres
from chart import Namespace, render
from commands import attempt, run
from kubelet import Kubelet
from machine import DEPLOY, OWN_IP, TOOLS, Json, Machine
from s3_recorder import ACTIONS, Recorder


@dataclass
class Account:
    """moto, after the module is applied."""

    url: str
    tofu: list[str]
    outputs: dict[str, str]


@pytest.fixture(scope="module")
def account(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Account]:
    with Machine(tmp_path_factory.mktemp("aws")) as machine:
        folder = machine.folder
        url = "http://127.0.0.1:5000"
        machine.spawn("moto", "moto_server", "--host=127.0.0.1", "--port=5000")
        shutil.copytree(DEPLOY / "terraform/aws", folder / "needle")
        shutil.copy(Path(__file__).with_name("aws.tf"), folder)
        # Some clients put the account before the host name. The proxy leads them to moto too.
        variables = [f"{name}={url}" for name in ("AWS_ENDPOINT_URL", "HTTP_PROXY", "HTTPS_PROXY")]
        tofu = ["env", *variables, "TF_CLI_ARGS=-no-color", "tofu", f"-chdir={folder}"]

        # The installed provider is filed under another registry than the default of OpenTofu.
        run(*tofu, "get")
        (registry,) = set(re.findall(r"provider\[(.*?)/", run(*tofu, "providers")))
        (installed,) = (TOOLS / "deploy/plugins").iterdir()
        (provider,) = installed.glob("hashicorp/aws/*/*")
        link = folder / "plugins" / registry / provider.relative_to(installed)
        link.parent.mkdir(parents=True)
        link.symlink_to(provider)
        run(*tofu, "init", f"-plugin-dir={folder}/plugins")

        machine.poll_url(f"{url}/moto-api/")
        run(*tofu, "apply", "-auto-approve")
        yield Account(url, tofu, json.loads(run(*tofu, "output", "-json", "all")))


def test_the_module_is_formatted_and_a_second_run_changes_nothing(account: Account) -> None:
    run(*account.tofu, "fmt", "-check", "-diff", "-recursive")
    run(*account.tofu, "plan", "-detailed-exitcode")


def test_the_bucket_is_private_and_nothing_in_it_expires(account: Account) -> None:
    s3, bucket = aws_client("s3", account.url), account.outputs["bucket"]
    block = s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"]
    assert list(block.values()) == [True] * 4
    (rule,) = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert "AbortIncompleteMultipartUpload" in rule
    assert "Expiration" not in rule


def test_the_database_is_protected_and_open_only_to_the_nodes(account: Account) -> None:
    (database,) = aws_client("rds", account.url).describe_db_instances()["DBInstances"]
    assert all(database[it] for it in ("StorageEncrypted", "MultiAZ", "DeletionProtection"))
    assert not database["PubliclyAccessible"]
    assert database["MasterUserSecret"]["SecretArn"] == account.outputs["database_admin_secret_arn"]
    ids = [group["VpcSecurityGroupId"] for group in database["VpcSecurityGroups"]]
    groups = aws_client("ec2", account.url).describe_security_groups(GroupIds=ids)
    (rule,) = (rule for group in groups["SecurityGroups"] for rule in group["IpPermissions"])
    assert (rule["FromPort"], rule["ToPort"], rule["IpRanges"]) == (5432, 5432, [])
    assert [it["GroupId"] for it in rule["UserIdGroupPairs"]] == [account.outputs["nodes"]]


def test_only_the_servers_of_the_chart_may_assume_the_role(account: Account) -> None:
    objects = render({**yaml.safe_load(account.outputs["helm_values"]), "agent": {"enabled": True}})
    role = aws_client("iam", account.url).get_role(RoleName=account.outputs["role_name"])["Role"]
    own = objects["ServiceAccount"]["metadata"]
    assert own["annotations"] == {"eks.amazonaws.com/role-arn": role["Arn"]}
    assert objects["StatefulSet"]["spec"]["template"]["spec"]["serviceAccountName"] == own["name"]
    assert "serviceAccountName" not in objects["DaemonSet"]["spec"]["template"]["spec"]
    (trust,) = role["AssumeRolePolicyDocument"]["Statement"]
    assert trust["Condition"]["StringEquals"] == {
        "eks.example/id/1:aud": "sts.amazonaws.com",
        "eks.example/id/1:sub": f"system:serviceaccount:{own['namespace']}:{own['name']}",
    }


@pytest.mark.usefixtures("engine")
def test_the_policy_has_exactly_the_rights_that_a_cluster_uses(
    account: Account, machine: Machine, namespace: Namespace
) -> None:
    iam, bucket = aws_client("iam", account.url), account.outputs["bucket"]
    policy = iam.get_role_policy(RoleName=account.outputs["role_name"], PolicyName="records")
    key = start_minio(machine, bucket, json.dumps(policy["PolicyDocument"]))
    recorder = machine.enter_context(Recorder(OWN_IP, 9100, 9000))
    threading.Thread(target=recorder.serve_forever).start()
    machine.callback(recorder.shutdown)
    # This Secret stands for the identity that EKS gives a pod.
    namespace.create_secret("identity", {**key, "AWS_ENDPOINT_URL": "http://minio:9100"})
    values = with_database(yaml.safe_load(account.outputs["helm_values"]), machine, namespace)
    # Objects are deleted a lease after their last use.
    values["settings"] = "[cluster]\nlease_ms = 5000"
    namespace.apply(values, "--set=cluster.store.existingSecret=identity")
    kubelet = Kubelet(machine, namespace)
    installation = kubelet.start_servers()
    installation.assert_works()
    kubelet.execute("needle-index-0", "token", "create", "--scope=read")
    kubelet.execute("needle-index-0", "check")
    kubelet.execute("needle-index-0", "repair")

    # A merged shard above 8 MiB is uploaded in parts.
    for _ in range(2):
        lines = "".join(f"{secrets.token_urlsafe(3000)}\n" for _ in range(1500))
        installation.client("ingest").send(lines, "--format=raw")
        installation.admin("flush")

    def merge_sends(operation: str) -> bool:
        admin = installation.client("admin")
        attempt(*admin.needle, "flush", "--merge", "--url", admin.url)
        assert recorder.denied == []
        return operation in recorder.allowed

    machine.poll("an aborted upload", merge_sends, "DELETE uploadId")
    # A running node pauses before it tries these shards again.
    for name in ("needle-index-0", "needle-index-1"):
        kubelet.stop(name)
        kubelet.start(name)
        machine.poll_url(kubelet.probe_url(name, "readinessProbe"), kubelet.ca)
    machine.poll("a finished upload", merge_sends, "POST uploadId")
    machine.poll("a deletion", lambda: {"DELETE", "POST delete"} & recorder.allowed)
    installation.assert_has_journey()
    assert recorder.denied == []
    granted = {action for it in policy["PolicyDocument"]["Statement"] for action in it["Action"]}
    assert granted == {ACTIONS[operation] for operation in recorder.allowed.copy()}

    with pytest.raises(AssertionError, match="backup"):
        kubelet.execute("needle-index-0", "backup", f"s3://{bucket}/elsewhere")
    assert recorder.denied, "the policy must end at the prefix"


def test_a_refused_destroy_deletes_nothing(account: Account) -> None:
    before = run(*account.tofu, "state", "list")
    done = attempt(*account.tofu, "destroy", "-auto-approve")
    assert done.returncode != 0
    assert "deleting RDS DB Instance" in done.stderr
    assert run(*account.tofu, "state", "list") == before


def with_database(values: Json, machine: Machine, namespace: Namespace) -> Json:
    """Take the steps of docs/aws.md, with a real PostgreSQL under the address of RDS."""
    catalog, password = values["cluster"]["catalog"], secrets.token_hex()
    url = urlsplit(catalog["url"])
    catalog["ca"] = start_postgres(machine, str(url.hostname), url.path[1:], password)
    namespace.create_secret(catalog["passwordSecret"]["name"], {"password": password})
    return values

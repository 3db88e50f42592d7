//! needle and psql get the same addresses, variables and files, and agree on each.
//!
//! A case is a line `VERDICT [NAME=VALUE ...] ADDRESS`. The verdict is `yes` if both connect and
//! `no` if neither does. It is `needle` if needle connects and psql depends on its version or is
//! stricter. `$P` is the port of the server, and `$U` its URI without a query.

use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use tempfile::TempDir;

use crate::harness::{program, run};
use crate::servers::{Postgres, postgres_program};

/// A server, and the folder in which both clients run.
struct Clients {
    postgres: Postgres,
    folder: TempDir,
}

impl Clients {
    fn new() -> Clients {
        let postgres = Postgres::start();
        postgres.sql(
            "create role app superuser login password 'a+b :@/'; create role tls superuser login;
            create role plain superuser login; create role holder superuser login",
        );
        Clients { postgres, folder: tempfile::tempdir().unwrap() }
    }

    fn expand(&self, text: &str) -> String {
        text.replace("$U", "postgres://needle@localhost:$P/postgres")
            .replace("$K", "host=127.0.0.1 port=$P dbname=postgres")
            .replace("$P", &self.postgres.port.to_string())
            .replace("$S", self.postgres.socket_folder())
            .replace("$E", &self.postgres.socket_folder().replace('/', "%2F"))
    }

    fn write(&self, name: &str, content: &str) {
        let path = self.folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, self.expand(content)).unwrap();
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(name)).unwrap()
    }

    fn openssl(&self, arguments: &str) {
        let mut command = Command::new("openssl");
        let output = run(command.args(arguments.split_whitespace()).current_dir(&self.folder));
        assert!(output.status.success(), "{arguments}: {output:?}");
    }

    /// Creates `NAME.crt` and `NAME.key`. Without extensions, OpenSSL before 3.2 writes version 1.
    fn certify(&self, name: &str, common_name: &str, issuer: &str, extensions: &str) {
        self.openssl(&format!(
            "req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={common_name}
            -keyout {name}.key -out request"
        ));
        self.write("extensions", &extensions.replace(' ', "\n"));
        let extensions = if extensions.is_empty() { "" } else { "-extfile extensions" };
        let signer = match issuer == name {
            true => format!("-signkey {name}.key"),
            false => format!("-CA {issuer}.crt -CAkey {issuer}.key -CAcreateserial"),
        };
        self.openssl(&format!("x509 -req -in request {signer} {extensions} -out {name}.crt"));
    }

    /// Restarts the server with the first of these certificates, and the others as its chain.
    fn serve(&mut self, chain: &[&str]) {
        let key = self.read(&format!("{}.key", chain[0]));
        let chain: String = chain.iter().map(|name| self.read(&format!("{name}.crt"))).collect();
        self.postgres.restart_with(&[
            ("server.crt", &chain),
            ("server.key", &key),
            ("clients.crt", &self.read("root.crt")),
            ("postgresql.auto.conf", "ssl = on\nssl_ca_file = 'clients.crt'"),
            ("pg_hba.conf", RULES),
        ]);
    }

    fn compare(&self, cases: &str) {
        let mut wrong = Vec::new();
        for case in self.expand(cases).lines().map(str::trim).filter(|case| !case.is_empty()) {
            let mut words = case.split_whitespace().peekable();
            let verdict = words.next().unwrap();
            let is_variable = |word: &&str| word.starts_with(char::is_uppercase);
            let variables: Vec<(&str, &str)> = std::iter::from_fn(|| words.next_if(is_variable))
                .map(|word| word.split_once('=').unwrap())
                .collect();
            let address = words.collect::<Vec<_>>().join(" ");
            let connect = |command: &mut Command| {
                command.env_clear().env("HOME", self.folder.path()).envs(variables.clone());
                run(command.env("PGSYSCONFDIR", "etc").current_dir(&self.folder))
            };
            let store = format!("file://{}/store", self.folder.path().display());
            let list =
                ["token", "list", "--data", "data", "--store", &store, "--catalog", &address];
            let needle = connect(Command::new(program()).args(list));
            // needle has exit code 1 for a list without tokens.
            if matches!(needle.status.code(), Some(0 | 1)) != (verdict != "no") {
                wrong.push(format!("{case}\n  needle: {needle:?}"));
            }
            if verdict != "needle" {
                let psql = connect(postgres_program("psql").args(["-Xwc", "select", &address]));
                if psql.status.success() != (verdict == "yes") {
                    wrong.push(format!("{case}\n  psql: {psql:?}"));
                }
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}

/// The name of each user says how it may connect.
const RULES: &str = "local all app scram-sha-256
local all needle trust
host all app 127.0.0.1/32 scram-sha-256
host all needle 127.0.0.1/32 trust
hostssl all tls 127.0.0.1/32 trust
hostnossl all plain 127.0.0.1/32 trust
hostssl all holder 127.0.0.1/32 cert";

const CA: &str = "basicConstraints=critical,CA:TRUE";

#[test]
fn addresses_variables_and_files_mean_what_they_mean_to_psql() {
    let mut clients = Clients::new();
    clients.postgres.restart_with(&[("pg_hba.conf", RULES)]);
    clients.write("passwords", "localhost:*:*:*:wrong\n127.0.0.1:$P:*:app:a+b \\:@/\n");
    clients.write("home/.pgpass", "$S:*:postgres:app:a+b \\:@/\n");
    let service = "[logs]\n# note\nhost=127.0.0.1\nport=$P\nuser=needle\ndbname=postgres\n";
    clients.write(".pg_service.conf", &format!("[other]\nuser=nobody\n{service}"));
    clients.write("etc/pg_service.conf", &service.replace("logs", "shared"));
    clients.compare(
        r"yes $U?options=-c%20work_mem%3D8MB&application_name=a+b&keepalives_idle=5
        no  $U?options=-c+work_mem%3D8MB
        no  $U?unknown=1
        yes postgresql://app:a+b%20%3A%40%2F@127.0.0.1:$P/postgres
        no  postgres://app:wrong@127.0.0.1:$P/postgres
        yes postgres://needle@/postgres?host=$S&port=$P&sslmode=require
        yes postgres://needle@$E:$P/postgres
        yes postgres://needle@[::ffff:127.0.0.1]:$P/postgres
        yes $K user = app password='a+b :@/'
        yes $K user=app password=a+b\ :@/
        yes host=db.invalid hostaddr=127.0.0.1 port=$P user=needle dbname=postgres
        no  host=localhost,localhost hostaddr=127.0.0.1 port=$P user=needle dbname=postgres
        no  host=127.0.0.1 port=$P user=needle
        yes PGHOST=127.0.0.1 PGPORT=$P PGUSER=needle PGDATABASE=postgres postgres://
        yes PGUSER=nobody PGDATABASE=none $U
        no  PGOPTIONS=--unknown=1 $U
        no  PGSSLMODE=require $U
        no  PGREQUIRESSL=1 $U
        no  $U?ssl=true
        yes PGSSLMODE=require $U?sslmode=prefer
        no  PGCHANNELBINDING=require $U
        no  PGGSSENCMODE=require $U
        yes $K user=app passfile=passwords
        no  PGPASSFILE=passwords PGPASSWORD=wrong $K user=app
        yes PGPASSFILE=passwords host=$S/none,127.0.0.1 port=$P dbname=postgres user=app
        no  PGPASSFILE=passwords host=localhost port=$P dbname=postgres user=app
        yes HOME=home host=$S port=$P dbname=postgres user=app
        yes PGUSER=nobody service=logs
        no  service=logs user=nobody
        yes PGSERVICE=shared postgres://
        yes PGSERVICEFILE=etc/pg_service.conf HOME=home service=shared
        no  $U?service=none",
    );
}

#[test]
fn the_host_that_accepts_writes_is_found() {
    let (clients, mut standby) = (Clients::new(), Postgres::start());
    standby.restart_with(&[("standby.signal", "")]);
    // It completes connections and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let (standby, silent) = (standby.port, silent.local_addr().unwrap().port());
    let both = format!("postgres://needle@127.0.0.1:{standby},127.0.0.1:$P/postgres");
    clients.compare(&format!(
        "yes {both}
        yes {both}?target_session_attrs=read-write
        yes {both}?target_session_attrs=primary
        yes {both}?target_session_attrs=prefer-standby
        needle {both}?load_balance_hosts=random
        no  postgres://needle@127.0.0.1:{standby}/postgres?target_session_attrs=primary
        no  $U?target_session_attrs=standby
        no  $U?target_session_attrs=read-only
        yes postgres://needle@127.0.0.1:{silent},127.0.0.1:$P/postgres?connect_timeout=2
        needle postgres://needle@127.0.0.1:{silent},127.0.0.1:$P/postgres?connect_timeout=600"
    ));
}

#[test]
fn each_sslmode_means_what_it_means_to_psql() {
    let mut clients = Clients::new();
    clients.certify("root", "root", "root", CA);
    clients.certify("other", "other", "other", CA);
    clients.certify("server", "127.0.0.1", "root", "subjectAltName=DNS:localhost,IP:127.0.0.2");
    clients.certify("holder", "holder", "root", "");
    clients.write("wrong/.postgresql/root.crt", &clients.read("other.crt"));
    for (name, source) in [
        ("root.crt", "root.crt"),
        ("postgresql.crt", "holder.crt"),
        ("postgresql.key", "holder.key"),
    ] {
        clients.write(&format!("right/.postgresql/{name}"), &clients.read(source));
    }
    clients.write("index", "");
    clients.write("ca.cnf", "[ca]\ndefault_ca=a\n[a]\ndatabase=index\ncrl_extensions=e\n[e]\n");
    for (list, issuer) in [("empty", "root"), ("foreign", "other"), ("revoked", "root")] {
        let ca = format!("ca -config ca.cnf -md sha256 -cert {issuer}.crt -keyfile {issuer}.key");
        if list == "revoked" {
            clients.openssl(&format!("{ca} -revoke server.crt"));
        }
        clients.openssl(&format!("{ca} -gencrl -crldays 1 -out {list}.crl"));
    }
    clients.serve(&["server"]);
    clients.compare(
        "no  $K user=tls sslmode=disable
        yes $K user=tls sslmode=allow
        yes $K user=tls
        yes $K user=plain
        no  $K user=plain sslmode=require
        no  $K user=tls sslrootcert=other.crt
        yes $K user=plain sslrootcert=other.crt
        yes $K user=tls sslmode=require
        yes $K user=tls sslmode=require sslrootcert=root.crt
        no  $K user=tls sslmode=require sslrootcert=other.crt
        no  HOME=wrong $K user=tls sslmode=require
        yes $K user=tls sslmode=verify-ca sslrootcert=root.crt
        no  $K user=tls sslmode=verify-full sslrootcert=root.crt
        yes HOME=right $U?sslmode=verify-full
        yes HOME=right $U?sslmode=verify-full&host=127.0.0.2&hostaddr=127.0.0.1
        no  HOME=right $U?sslmode=verify-full&host=&hostaddr=127.0.0.1
        yes PGSSLMODE=verify-full PGSSLROOTCERT=root.crt $U
        no  PGSSLMODE=verify-full PGSSLROOTCERT=other.crt $U
        no  $U?sslmode=verify-full&sslrootcert=none
        needle SSL_CERT_FILE=root.crt $U?sslrootcert=system
        needle SSL_CERT_FILE=root.crt $U?sslmode=verify-full
        no  SSL_CERT_FILE=other.crt $U?sslmode=verify-full&sslrootcert=system
        no  SSL_CERT_FILE=root.crt $K user=tls sslmode=verify-ca
        no  $K user=holder
        yes $K user=holder sslcert=holder.crt sslkey=holder.key
        yes HOME=right $K user=holder
        yes $K user=app password='a+b :@/' channel_binding=require
        no  $K user=tls channel_binding=require
        yes HOME=right $U?sslmode=verify-ca&sslcrl=empty.crl
        no  HOME=right $U?sslmode=verify-ca&sslcrl=revoked.crl
        no  HOME=right $U?sslmode=verify-ca&sslcrl=foreign.crl
        yes $K user=tls ssl_max_protocol_version=TLSv1.2 sslsni=0",
    );
}

#[test]
fn certificates_that_openssl_accepts_are_accepted_and_no_others() {
    let mut clients = Clients::new();
    let limited = format!("{CA} nameConstraints=permitted;DNS:example.com");
    for (name, common_name, issuer, extensions) in [
        ("root", "root", "root", CA),
        ("namesake", "root", "namesake", CA),
        ("own", "localhost", "own", CA),
        ("middle", "middle", "root", CA),
        ("old", "localhost", "middle", ""),
        ("common", "*.db.invalid", "root", "basicConstraints=CA:FALSE"),
        ("below-leaf", "localhost", "common", ""),
        ("limited", "limited", "root", &limited),
        ("beyond", "a.db.invalid", "limited", "basicConstraints=CA:FALSE"),
    ] {
        clients.certify(name, common_name, issuer, extensions);
    }
    let cases: [(&[&str], &str); 5] = [
        (
            &["own"],
            "yes $V=own.crt
            no  $V=own.crt&host=127.0.0.1
            no  $V=root.crt",
        ),
        (
            &["old", "middle"],
            "yes $U?sslmode=require
            yes $V=root.crt
            yes $V=root.crt&ssl_max_protocol_version=TLSv1.2
            no  $V=namesake.crt",
        ),
        (
            &["common"],
            "yes $V=root.crt&hostaddr=127.0.0.1&host=A.db.invalid
            no  $V=root.crt&hostaddr=127.0.0.1&host=a.b.db.invalid",
        ),
        (&["below-leaf", "common"], "no $V=root.crt"),
        (&["beyond", "limited"], "no $V=root.crt&hostaddr=127.0.0.1&host=a.db.invalid"),
    ];
    for (chain, cases) in cases {
        clients.serve(chain);
        clients.compare(&cases.replace("$V", "$U?sslmode=verify-full&sslrootcert"));
    }
}

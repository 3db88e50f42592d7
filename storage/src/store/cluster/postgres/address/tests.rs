//! What an address means without a server. `tests/cluster/addresses.rs` compares with psql.

use super::*;

fn read(address: &str, variables: &[(&str, &str)]) -> Result<CatalogAddress, String> {
    let variable = |name: &str| variables.iter().find(|it| it.0 == name).map(|it| it.1.into());
    CatalogAddress::new(&Parameters::read(address, &variable)?)
}

#[test]
fn every_form_names_its_user_hosts_and_database() {
    let variables = [("PGUSER", "env"), ("PGHOST", "far"), ("PGPORT", "7")];
    for (address, shown) in [
        ("postgres://", "env@far:7/env"),
        (" POSTGRESQL://u@db/logs\n", "u@db:7/logs"),
        ("postgres://u@a:1,b,[::1]:3/d", "u@a:1,b:5432,[::1]:3/d"),
        ("postgres://u@a:1/d?host=b,c&port=2&dbname=e+f%20g", "u@b:2,c:2/e+f g"),
        ("postgres://u@/d?host=/run/pg", "u@%2Frun%2Fpg:7/d"),
        ("postgres://%2Frun%2Fpg/d", "env@%2Frun%2Fpg:7/d"),
        ("postgres://db?user=u@example", "u@example@db:7/u@example"),
        (r"host = a,::1 port=1, dbname='it\'s' user=a\ b", "a b@a:1,[::1]:5432/it's"),
        ("host='' hostaddr=10.0.0.1", "env@10.0.0.1:7/env"),
    ] {
        assert_eq!(read(address, &variables).unwrap().shown, format!("postgres://{shown}"));
    }
}

#[test]
fn a_password_is_read_and_never_shown() {
    for (address, password, shown) in [
        ("postgres://u:a%2Fb+@db/d", "a/b+", "postgres://u:***@db/d"),
        ("postgres://u:a@b?c%@x,y/d", "a@b?c%", "postgres://u:***@x,y/d"),
        ("postgres://u@db?pass%77ord=a@b&port=1", "a@b", "postgres://u@db?pass%77ord=***&port=1"),
        ("user=u password = 'a \\' b' host=db", "a ' b", "user=u password = *** host=db"),
        ("user=u sslpassword=k password=é", "é", "user=u sslpassword=*** password=***"),
    ] {
        let read = read(address, &[]).unwrap();
        assert_eq!(read.config.get_password(), Some(password.as_bytes()));
        assert!(!read.shown.contains(password));
        assert_eq!(catalog_without_password(address), shown);
    }
}

#[test]
fn a_mistyped_address_does_not_show_its_password() {
    for address in [
        "postgres://u:hunter2/x@db/d",
        "postgres://u:1/hunter2@db",
        "postgres://u:x@y/hunter2@db/d",
        "postgres://u@db/d&password=hunter2",
        "postgres://u@db/d?password=x&hunter2=y",
        "postgres:/u:hunter2@db/d?sslmode=require",
        "mysql://u:hunter2@db/d",
        "user= password=hunter2",
        "password=my hunter2 host=db",
        "password='hunter2",
    ] {
        let error = read(address, &[]).err().unwrap();
        assert!(!(error + &catalog_without_password(address)).contains("hunter2"), "{address}");
    }
}

#[test]
fn what_cannot_be_honoured_is_refused_by_name() {
    for pair in [
        "require_auth=scram-sha-256",
        "requirepeer=postgres",
        "gssencmode=require",
        "sslcertmode=require",
        "sslmode=maybe",
        "sslmode=",
        "sslmod=require",
        "sslrootcert=system&sslmode=require",
        "sslnegotiation=direct",
        "ssl_max_protocol_version=TLSv1.1",
        "target_session_attrs=standby",
        "connect_timeout=soon",
        "hostaddr=db",
        "port=1,2",
    ] {
        let error = read(&format!("postgres://u@db/d?{pair}"), &[]).err().unwrap();
        assert!(error.contains(pair.split('=').next().unwrap()), "{pair}: {error}");
    }
    let error = read("host=db user=u", &[("PGREQUIREAUTH", "md5")]).err().unwrap();
    assert!(error.contains("PGREQUIREAUTH"), "{error}");
}

#[test]
fn timeouts_and_keepalives_have_the_units_of_libpq() {
    let address = "host=db user=u connect_timeout=1 keepalives_idle=3 keepalives_interval=4 \
                   keepalives_count=5 tcp_user_timeout=6";
    let CatalogAddress { config, timeout, .. } = read(address, &[]).unwrap();
    assert_eq!(timeout, Duration::from_secs(2));
    assert_eq!(config.get_keepalives_idle(), Duration::from_secs(3));
    assert_eq!(config.get_keepalives_interval(), Some(Duration::from_secs(4)));
    assert_eq!(config.get_keepalives_retries(), Some(5));
    assert_eq!(config.get_tcp_user_timeout(), Some(&Duration::from_millis(6)));
}

#[test]
fn a_line_break_behind_a_variable_is_dropped_and_one_behind_a_refused_password_is_named() {
    let variables = [("PGUSER", "u\n"), ("PGHOST", "db\r\n"), ("PGPASSWORD", "hush\n")];
    let address = read("postgres://", &variables).unwrap();
    assert_eq!(address.shown, "postgres://u@db:5432/u");
    assert_eq!(address.config.get_password(), Some(&b"hush\n"[..]));

    let refusal = || ConnectError::refused("password authentication failed".to_owned());
    assert!(address.name_line_break(refusal()).reason.contains("PGPASSWORD"));
    let plain = read("postgres://u:hush@db", &[]).unwrap();
    assert_eq!(plain.name_line_break(refusal()).reason, refusal().reason);
}

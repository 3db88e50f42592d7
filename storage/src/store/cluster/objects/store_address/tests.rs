//! Tests which settings reach the clients, and what these do with the answers of a local server.

use std::io::{BufRead as _, BufReader, Write as _};

use object_store::ObjectStoreExt as _;
use object_store::aws::AmazonS3ConfigKey as S3Key;
use object_store::azure::AzureConfigKey as AzureKey;

use super::*;

const CONFIG: &str = "
[default]
region = eu-west-1
[profile backup]  # far away
region=ap-south-1
aws_secret_access_key = outdated
services = second
s3 =
  region = nested
[services second]
sts =
  endpoint_url = http://127.0.0.1:3
s3 =
  endpoint_url = http://127.0.0.1:2
[profile sso]
sso_session = company
[profile keyless]
";
const CREDENTIALS: &str = "
; keys
[default]
aws_access_key_id = default-id
aws_secret_access_key = default-hush
aws_session_token = default-token
[backup]
AWS_ACCESS_KEY_ID = backup-id ; rotated in May
aws_secret_access_key = hush#1=
";
const KEY: &str = "AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=hush AWS_SESSION_TOKEN=token \
                   AWS_ENDPOINT_URL=http://127.0.0.1:1";

/// Calls `test` with these `NAME=value` and a home folder that has the files above.
fn with<T>(variables: &str, test: impl FnOnce(&Variables) -> T) -> T {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join(".aws")).unwrap();
    std::fs::write(home.path().join(".aws/config"), CONFIG).unwrap();
    std::fs::write(home.path().join(".aws/credentials"), CREDENTIALS).unwrap();
    let variables = format!("HOME=~ {variables}").replace('~', home.path().to_str().unwrap());
    let pairs = variables.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    test(&Variables::of(pairs.map(|(name, value)| (name.to_owned(), value.to_owned()))))
}

#[test]
fn the_address_beats_the_variables_and_they_beat_the_profile() {
    let settings = |variables: &str, given: aws::Given<'_>| {
        let builder = with(variables, |variables| aws::builder(variables, &given).unwrap());
        [S3Key::AccessKeyId, S3Key::SecretAccessKey, S3Key::Token, S3Key::Region, S3Key::S3Endpoint]
            .map(|key| builder.get_config_value(&key).unwrap_or("-".to_owned()))
            .join(" ")
    };
    let backup = "backup-id hush#1= - ap-south-1 http://127.0.0.1:2";
    for (variables, expected) in [
        ("", "default-id default-hush default-token eu-west-1 -"),
        ("AWS_PROFILE=backup", backup),
        (KEY, "id hush token eu-west-1 http://127.0.0.1:1"),
        (
            &format!("{KEY} AWS_PROFILE=sso AWS_DEFAULT_REGION=r"),
            "id hush token r http://127.0.0.1:1",
        ),
        (
            &format!("{KEY} AWS_ENDPOINT_URL_S3=http://127.0.0.1:4/ AWS_CONFIG_FILE=~/none"),
            "id hush token - http://127.0.0.1:4",
        ),
    ] {
        assert_eq!(settings(variables, aws::Given::default()), expected, "{variables}");
    }
    assert_eq!(settings(KEY, aws::Given { profile: Some("backup"), ..Default::default() }), backup);
    let given =
        aws::Given { endpoint: Some("http://127.0.0.1:5"), region: Some("r"), profile: None };
    assert_eq!(settings(KEY, given), "id hush token r http://127.0.0.1:5");
}

#[test]
fn the_variables_of_azures_tools_reach_the_client() {
    let string = "AZURE_STORAGE_CONNECTION_STRING";
    for (variables, expected) in [
        ("AZURE_STORAGE_ACCOUNT=a AZURE_STORAGE_KEY=k".to_owned(), "a k - - -"),
        (
            "AZURE_STORAGE_ACCOUNT=a IDENTITY_ENDPOINT=http://127.0.0.1:1".to_owned(),
            "a - - - http://127.0.0.1:1",
        ),
        (
            format!(
                "AZURE_STORAGE_KEY=x {string}=AccountName=a;AccountKey=k==;EndpointSuffix=test;"
            ),
            "a k== - https://a.blob.test -",
        ),
        (
            format!("{string}=BlobEndpoint=https://a.blob.test/;SharedAccessSignature=sv=1&sig=s"),
            "a - sv=1&sig=s https://a.blob.test -",
        ),
        (format!("AZURE_STORAGE_ACCOUNT_NAME=b {string}=AccountName=a;AccountKey=k"), "b - - - -"),
    ] {
        let builder = with(&variables, |variables| azure::builder(variables, None).unwrap());
        let keys = [
            AzureKey::AccountName,
            AzureKey::AccessKey,
            AzureKey::SasKey,
            AzureKey::Endpoint,
            AzureKey::MsiEndpoint,
        ];
        let found = keys.map(|key| builder.get_config_value(&key).unwrap_or("-".to_owned()));
        assert_eq!(found.join(" "), expected, "{variables}");
    }
}

#[test]
fn what_cannot_work_is_refused_by_name_and_without_its_secret() {
    let no_files = "HOME=~/none";
    for (address, variables, named) in [
        ("memory:///", "", "memory:// loses"),
        ("memory://host/a", "", "memory:// loses"),
        ("http://127.0.0.1:1/bucket", "", "?endpoint=http://"),
        ("ftp://user:hush@127.0.0.1/a", "", "ftp://"),
        ("s3:///prefix", "", "s3://BUCKET"),
        ("s3://id:hush@b/p", "", "password"),
        ("s3://id:hush/more@b/p", "", "invalid"),
        ("s3://b?endpoint=http://id:hush@127.0.0.1:1", "", "endpoint is invalid"),
        ("s3://b", "AWS_ENDPOINT_URL=127.0.0.1:1", "endpoint is invalid"),
        ("s3://b?endpoint=http://127.0.0.1:1", "AWS_ALLOW_HTTP=false", "AWS_ALLOW_HTTP"),
        ("s3://b?env_prefix=BACKUP_", KEY, "BACKUP_"),
        ("s3://b?env_prefix=B_", "AWS_PROFILE=backup B_AWS_PROFILE=typo", "profile typo"),
        ("s3://b", "AWS_PROFILE=sso", "sso_session"),
        ("s3://b?profile=keyless", KEY, "has no key"),
        ("s3://b", "AWS_CA_BUNDLE=~/none", "AWS_CA_BUNDLE"),
        ("s3://b", "AWS_CA_BUNDLE=~/.aws/credentials", "no certificate"),
        ("s3://b", "AWS_USE_FIPS_ENDPOINT=true", "AWS_USE_FIPS_ENDPOINT"),
        ("s3://b", &format!("{no_files} AWS_EC2_METADATA_DISABLED=true"), "METADATA_DISABLED"),
        ("az://c", "AZURE_STORAGE_CONNECTION_STRING=AccountKey=hush", "CONNECTION_STRING"),
        ("az://c", "AZURE_CLIENT_CERTIFICATE_PATH=a", "AZURE_CLIENT_CERTIFICATE_PATH"),
        ("gs://b", "GOOGLE_APPLICATION_CREDENTIALS=~/missing.json", "missing.json"),
    ] {
        let opened = with(variables, |variables| StoreAddress::parse(address)?.client(variables));
        let error = opened.expect_err(address);
        assert!(error.contains(named) && !error.contains("hush"), "{address} {variables}: {error}");
    }
}

#[test]
fn an_unknown_parameter_is_refused_without_its_value() {
    for (address, name) in [
        ("s3://b/p?secret_key=hush&region=r", "secret_key"),
        ("s3://b/p?endpont=http://hush", "endpont"),
        ("s3://b/p#endpoint=http://hush", "#"),
        ("s3://b/p?region=r;endpoint=http://hush", "&"),
        ("az://c?profile=hush", "profile"),
        ("file:///a?endpoint=hush", "endpoint"),
    ] {
        let error = StoreAddress::parse(address).expect_err(address);
        assert!(error.contains(name) && !error.contains("hush"), "{error}");
    }
}

#[test]
fn a_line_break_is_dropped_at_the_end_of_a_variable_and_refused_within_it() {
    let variables = |pairs: &[(&str, &str)]| {
        Variables::of(pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())))
    };
    let key = [("AWS_ACCESS_KEY_ID", "id\n"), ("AWS_SECRET_ACCESS_KEY", "hush\r\n")];
    let builder = aws::builder(&variables(&key), &aws::Given::default()).unwrap();
    assert_eq!(builder.get_config_value(&S3Key::AccessKeyId).unwrap(), "id");
    assert_eq!(builder.get_config_value(&S3Key::SecretAccessKey).unwrap(), "hush");
    let builder = azure::builder(&variables(&[("AZURE_STORAGE_TOKEN", "t\n")]), None).unwrap();
    assert_eq!(builder.get_config_value(&AzureKey::Token).unwrap(), "t");

    let refusal = |address: &str, pairs: &[(&str, &str)]| {
        let address = StoreAddress::parse(&format!("{address}?endpoint=http://127.0.0.1:1"));
        address.unwrap().client(&variables(pairs)).map(drop).unwrap_err()
    };
    for (address, name) in [
        ("s3://b", "AWS_ACCESS_KEY_ID"),
        ("s3://b", "AWS_SESSION_TOKEN"),
        ("s3://b", "AWS_REGION"),
        ("az://c", "AZURE_STORAGE_TOKEN"),
        ("az://c", "AZURE_STORAGE_ACCOUNT"),
        ("az://c", "AZURE_STORAGE_CONNECTION_STRING"),
        ("gs://b", "GOOGLE_APPLICATION_CREDENTIALS"),
    ] {
        let refusal = refusal(address, &[(name, "a=hush\nb")]);
        assert!(refusal.contains(&format!("{name} has a line break")), "{refusal}");
        assert!(!refusal.contains("hush"), "{refusal}");
    }

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "token\n").unwrap();
    let container = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1"),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", file.path().to_str().unwrap()),
    ];
    assert!(refusal("s3://b", &container).contains("_TOKEN_FILE has a line break"));

    let document = variables(&[("GOOGLE_SERVICE_ACCOUNT_KEY", "{\n}\n")]);
    assert_eq!(document.options::<GoogleConfigKey>("GOOGLE_").unwrap()[0].1, "{\n}");
}

#[tokio::test]
async fn a_request_is_repeated_after_a_400_that_aws_retries() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("s3://b?endpoint=http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let timeout = (400, "<Error><Code>RequestTimeout</Code></Error>");
        let refusal = (400, "<Error><Code>InvalidArgument</Code></Error>");
        for (status, body) in [timeout, (200, ""), timeout, (200, "stored"), refusal] {
            let (mut connection, _) = listener.accept().unwrap();
            let mut head = BufReader::new(&connection).lines();
            while !head.next().unwrap().unwrap().is_empty() {}
            let headers = format!("etag: 1\r\nconnection: close\r\ncontent-length: {}", body.len());
            write!(connection, "HTTP/1.1 {status} Answer\r\n{headers}\r\n\r\n{body}").unwrap();
        }
    });

    let store = with(KEY, |variables| StoreAddress::parse(&address)?.client(variables)).unwrap();
    let path = Path::from("a");
    store.put(&path, object_store::PutPayload::new()).await.unwrap();
    assert_eq!(store.get(&path).await.unwrap().bytes().await.unwrap(), "stored");
    let refusal = store.get(&path).await.unwrap_err().to_string();
    assert!(refusal.contains("400 Bad Request"), "{refusal}");
}

//! Talks to the brokers of Kafka. `rskafka` frames the requests, agrees on their versions and does
//! SASL. Its client would also parse the records, so this module uses the layer below it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use needle_ingest::KafkaFetch;
use prometheus_client::encoding::EncodeLabelSet;
use rskafka::client::error::ProtocolError;
use rskafka::client::{Credentials, SaslConfig};
use rskafka::messenger::Messenger;
use rskafka::protocol::messages::{
    IsolationLevel, ListOffsetsRequest, ListOffsetsRequestPartition, ListOffsetsRequestTopic,
    MetadataRequest, MetadataRequestTopic,
};
use rskafka::protocol::primitives::{Boolean, Int32, Int64, String_};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::fetch::Fetch;
use crate::settings::Settings;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The default of a broker's `socket.request.max.bytes`, so no batch is larger.
const RESPONSE_BYTES_MAX: usize = 100 << 20;
/// The times that mean the ends of a partition (Kafka protocol guide, "ListOffsets").
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

type Connection = Messenger<Either<TcpStream, TlsStream<TcpStream>>>;

/// The partitions of some topics, each with the address of its leader if it has one.
pub(super) type Leaders = BTreeMap<PartitionId, Option<String>>;

/// A partition of a topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct PartitionId {
    pub(super) topic: String,
    pub(super) partition: i32,
}

/// The addresses of some brokers, and what they ask of a client.
pub(super) struct Brokers {
    addresses: Vec<String>,
    tls: Option<Arc<ClientConfig>>,
    sasl: Option<SaslConfig>,
}

impl Brokers {
    pub(super) fn of(settings: &Settings) -> Result<Brokers, String> {
        let addresses = Vec::from_iter(settings.kafka.iter().map(|it| it.trim().to_owned()));
        let has_port = |it: &&String| {
            it.rsplit_once(':')
                .is_some_and(|(host, port)| !host.contains('/') && port.parse::<u16>().is_ok())
        };
        if let Some(address) = addresses.iter().find(|it| !has_port(it)) {
            return Err(format!(
                "--kafka {address} is not an address: use HOST:PORT, e.g. kafka:9092"
            ));
        }
        Ok(Brokers { addresses, tls: tls(settings)?, sasl: sasl(settings)? })
    }

    async fn connect(&self, address: &str) -> Result<Connection, String> {
        let connected = in_time::<_, anyhow::Error>(async {
            let tcp = TcpStream::connect(address).await?;
            tcp.set_nodelay(true)?;
            let host = address.rsplit_once(':').map_or(address, |it| it.0).trim_matches(['[', ']']);
            let stream = match self.tls.clone().map(TlsConnector::from) {
                Some(tls) => Either::Right(tls.connect(host.to_owned().try_into()?, tcp).await?),
                None => Either::Left(tcp),
            };
            let mut connection = Messenger::new(stream, RESPONSE_BYTES_MAX, "needle".into());
            connection.sync_versions().await?;
            if let Some(sasl) = &self.sasl {
                connection.do_sasl(sasl.clone()).await?;
            }
            Ok(connection)
        });
        connected.await.map_err(|error| format!("cannot reach {address}: {error}"))
    }

    /// Asks the first broker that answers.
    pub(super) async fn leaders(&self, topics: &[String]) -> Result<Leaders, String> {
        let asked = self.addresses.iter().map(|address| Box::pin(self.ask(address, topics)));
        futures::future::select_ok(asked).await.map(|(leaders, _)| leaders)
    }

    async fn ask(&self, address: &str, topics: &[String]) -> Result<Leaders, String> {
        let named = topics.iter().map(|name| MetadataRequestTopic { name: String_(name.clone()) });
        let request = MetadataRequest {
            topics: Some(named.collect()),
            allow_auto_topic_creation: Some(Boolean(false)),
        };
        let answer = in_time(self.connect(address).await?.request(request)).await?;
        let address_of = |id: Int32| {
            let broker = answer.brokers.iter().find(|broker| broker.node_id == id)?;
            Some(format!("{}:{}", broker.host.0, broker.port.0))
        };
        let mut leaders = Leaders::new();
        for topic in &answer.topics {
            leaders.extend(topic.partitions.iter().map(|it| {
                let id =
                    PartitionId { topic: topic.name.0.clone(), partition: it.partition_index.0 };
                (id, address_of(it.leader_id))
            }));
        }
        Ok(leaders)
    }

    pub(super) async fn open(&self, id: &PartitionId) -> Result<Partition, String> {
        let leader = self.leaders(std::slice::from_ref(&id.topic)).await?.remove(id).flatten();
        let connection = self.connect(&leader.ok_or("it has no leader")?).await?;
        Ok(Partition { connection, id: id.clone() })
    }
}

fn tls(settings: &Settings) -> Result<Option<Arc<ClientConfig>>, String> {
    let Settings { kafka_tls, kafka_ca, kafka_cert, kafka_key, .. } = settings;
    if !kafka_tls && [kafka_ca, kafka_cert, kafka_key].iter().all(|file| file.is_none()) {
        return Ok(None);
    }
    let certificates = |path: &Path| {
        let read =
            CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let read = read.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        Some(read)
            .filter(|it| !it.is_empty())
            .ok_or(format!("{} has no certificate in PEM", path.display()))
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match kafka_ca {
        Some(path) => certificates(path)?,
        None => rustls_native_certs::load_native_certs().certs,
    });
    let builder =
        ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder =
        builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
    let builder = builder.with_root_certificates(roots);
    Ok(Some(Arc::new(match (kafka_cert, kafka_key) {
        (None, None) => builder.with_no_client_auth(),
        (Some(certificate), Some(path)) => {
            let key = PrivateKeyDer::from_pem_file(path);
            let key = key.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            let config = builder.with_client_auth_cert(certificates(certificate)?, key);
            config.map_err(|error| format!("--kafka-key does not fit --kafka-cert: {error}"))?
        }
        _ => return Err("a client certificate needs both --kafka-cert and --kafka-key".to_owned()),
    })))
}

fn sasl(settings: &Settings) -> Result<Option<SaslConfig>, String> {
    let (name, user, path) =
        match (&settings.kafka_sasl, &settings.kafka_user, &settings.kafka_password_file) {
            (None, None, None) => return Ok(None),
            (Some(name), Some(user), Some(path)) => (name, user, path),
            _ => {
                return Err(
                    "SASL needs --kafka-sasl, --kafka-user and --kafka-password-file".to_owned()
                );
            }
        };
    let mechanism = match name.to_ascii_lowercase().as_str() {
        "plain" => SaslConfig::Plain,
        "scram-sha-256" => SaslConfig::ScramSha256,
        "scram-sha-512" => SaslConfig::ScramSha512,
        _ => {
            return Err(format!(
                "--kafka-sasl {name} is not supported: use plain, scram-sha-256 or scram-sha-512"
            ));
        }
    };
    let password = std::fs::read_to_string(path);
    let password = password.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let password = password.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    Ok(Some(mechanism(Credentials::new(user.clone(), password.to_owned()))))
}

async fn in_time<T, E: ToString>(request: impl Future<Output = Result<T, E>>) -> Result<T, String> {
    let answer = tokio::time::timeout(REQUEST_TIMEOUT, request).await;
    answer.map_err(|_| "the broker does not answer".to_owned())?.map_err(|error| error.to_string())
}

fn refusal(error: ProtocolError) -> String {
    format!("the broker answers {error}")
}

/// A connection to the leader of a partition. A broker serves the requests of one connection in
/// turn, so each partition has its own.
pub(super) struct Partition {
    connection: Connection,
    id: PartitionId,
}

impl Partition {
    /// The next batches from an offset on. None if the partition does not have that offset.
    pub(super) async fn fetch(&self, offset: i64) -> Result<Option<KafkaFetch>, String> {
        let PartitionId { topic, partition } = self.id.clone();
        let fetched = in_time(self.connection.request(Fetch { topic, partition, offset })).await?;
        match ProtocolError::new(fetched.error) {
            None => Ok(Some(KafkaFetch { offset, ..fetched.content })),
            Some(ProtocolError::OffsetOutOfRange) => Ok(None),
            Some(error) => Err(refusal(error)),
        }
    }

    /// The offset of the oldest message.
    pub(super) async fn start(&self) -> Result<i64, String> {
        self.offset_at(EARLIEST).await
    }

    /// The offset behind the newest message that is in no open transaction.
    pub(super) async fn end(&self) -> Result<i64, String> {
        self.offset_at(LATEST).await
    }

    async fn offset_at(&self, time: i64) -> Result<i64, String> {
        let partitions = vec![ListOffsetsRequestPartition {
            partition_index: Int32(self.id.partition),
            timestamp: Int64(time),
            max_num_offsets: Some(Int32(1)),
        }];
        let request = ListOffsetsRequest {
            replica_id: Int32(-1),
            isolation_level: Some(IsolationLevel::ReadCommitted),
            topics: vec![ListOffsetsRequestTopic {
                name: String_(self.id.topic.clone()),
                partitions,
            }],
        };
        let topics = in_time(self.connection.request(request)).await?.topics;
        let found = topics.into_iter().flat_map(|topic| topic.partitions).next();
        match found.map(|it| (it.error_code, it.offset)) {
            Some((Some(error), _)) => Err(refusal(error)),
            Some((None, Some(Int64(offset @ 0..)))) => Ok(offset),
            _ => Err("the broker names no offset".to_owned()),
        }
    }
}

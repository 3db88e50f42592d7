//! Runs the mock cluster of librdkafka, with a producer.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use parking_lot::Mutex;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::mocking::MockCluster;
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer};
use rdkafka::{ClientConfig, TopicPartitionList};

use crate::harness::{poll, search_at, try_get};

const TIMEOUT: Duration = Duration::from_secs(60);
/// The time of all numbered lines, so that two clusters can have equal messages.
const TIME_MS: i64 = 1_772_366_400_000;

/// Brokers with the topic `logs`. They keep the newest 5 MiB of a partition (`rdkafka_mock.c`).
pub struct Kafka {
    producer: ThreadedProducer<DefaultProducerContext>,
    pub mock: MockCluster<'static, DefaultProducerContext>,
    partitions: i32,
}

impl Kafka {
    pub fn start(brokers: i32, partitions: i32) -> Kafka {
        let mock = MockCluster::new(brokers).unwrap();
        mock.create_topic("logs", partitions, 1).unwrap();
        Kafka { producer: producer(&mock.bootstrap_servers(), "none"), mock, partitions }
    }

    /// Replaces the producer with one that compresses with this codec.
    pub fn new_producer(&mut self, codec: &str) {
        self.producer = producer(&self.mock.bootstrap_servers(), codec);
    }

    pub fn flag(&self) -> String {
        format!("--kafka={}", self.mock.bootstrap_servers())
    }

    /// Produces the lines `order N`, each into the partition that its number gives.
    pub fn produce(&self, numbers: impl IntoIterator<Item = i32>) {
        for number in numbers {
            let line = format!("order {number}");
            let record = BaseRecord::to("logs").partition(number % self.partitions);
            self.queue(record.timestamp(TIME_MS).payload(line.as_bytes()));
        }
        self.flush();
    }

    /// Produces one message into the first partition of a topic.
    pub fn send(&self, topic: &str, value: impl AsRef<[u8]>) {
        self.queue(BaseRecord::to(topic).partition(0).payload(value.as_ref()));
        self.flush();
    }

    pub fn queue(&self, record: BaseRecord<'_, [u8], [u8]>) {
        self.producer.send(record).map_err(|(error, _)| error).unwrap();
    }

    pub fn flush(&self) {
        poll("the delivery", || (self.producer.in_flight_count() == 0).then_some(()));
    }

    /// Appends a record batch with the checksum 0 to the first partition of a single broker (Kafka
    /// protocol guide, `Produce` in version 3).
    pub fn send_batch(&self, codec: u8, count: u8, records: &[u8]) {
        let sized = |bytes: &[u8]| [&(bytes.len() as u32).to_be_bytes(), bytes].concat();
        let head = [0, 0, 0, 0, 2, 0, 0, 0, 0, 0, codec, 0, 0, 0, count - 1];
        // It has no times and no producer.
        let batch = [&head[..], &[0xff; 30], &[0, 0, 0, count], records].concat();
        let request = [
            &b"\0\0\0\x03\0\0\0\0\0\0\xff\xff\0\x01\0\0\xff\xff"[..],
            b"\0\0\0\x01\0\x04logs\0\0\0\x01\0\0\0\0",
            &sized(&[&[0; 8][..], &sized(&batch)].concat()),
        ];
        let mut broker = TcpStream::connect(self.mock.bootstrap_servers()).unwrap();
        broker.write_all(&sized(&request.concat())).unwrap();
        broker.read_exact(&mut [0; 8]).unwrap();
    }

    /// Returns a client of the group `needle`, which has not joined it.
    pub fn consumer(&self) -> BaseConsumer {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", self.mock.bootstrap_servers()).set("group.id", "needle");
        config.set("partition.assignment.strategy", "roundrobin");
        config.set("session.timeout.ms", "6000").set("heartbeat.interval.ms", "1000");
        config.create().unwrap()
    }

    /// Waits until a lag monitor sees that the group has read so many messages.
    pub fn assert_committed(&self, count: i64) {
        let monitor = self.consumer();
        let mut partitions = TopicPartitionList::new();
        partitions.add_partition_range("logs", 0, self.partitions - 1);
        poll("the commit", || {
            let found = monitor.committed_offsets(partitions.clone(), TIMEOUT).ok()?;
            let sum: i64 = found.elements().iter().filter_map(|it| it.offset().to_raw()).sum();
            (sum == count).then_some(())
        });
    }
}

/// Passes each request to one of several clusters of a single broker, and keeps the connections of
/// its clients. So a topic can be made again, for which `rdkafka` has no call.
pub struct Switch {
    pub address: SocketAddr,
    broker: Arc<Mutex<SocketAddr>>,
}

impl Switch {
    pub fn before(kafka: &Kafka) -> Switch {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let broker = Arc::new(Mutex::new(kafka.mock.bootstrap_servers().parse().unwrap()));
        let switch = Switch { address: listener.local_addr().unwrap(), broker: broker.clone() };
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let broker = broker.clone();
                thread::spawn(move || relay(client, &broker));
            }
        });
        switch
    }

    pub fn turn_to(&self, kafka: &Kafka) {
        *self.broker.lock() = kafka.mock.bootstrap_servers().parse().unwrap();
    }
}

fn relay(mut client: TcpStream, broker: &Mutex<SocketAddr>) -> io::Result<()> {
    let receive = |from: &mut TcpStream| {
        let mut length = [0; 4];
        from.read_exact(&mut length)?;
        let mut frame = length.to_vec();
        from.take(u32::from_be_bytes(length).into()).read_to_end(&mut frame).map(|_| frame)
    };
    let named =
        |address: SocketAddr| [&b"127.0.0.1\0\0"[..], &address.port().to_be_bytes()].concat();
    let own = named(client.local_addr()?);
    loop {
        let request = receive(&mut client)?;
        let address = *broker.lock();
        let mut link = TcpStream::connect(address)?;
        link.write_all(&request)?;
        let mut response = receive(&mut link)?;
        while let Some(at) = memchr::memmem::find(&response, &named(address)) {
            response[at..at + own.len()].copy_from_slice(&own);
        }
        client.write_all(&response)?;
    }
}

fn producer(brokers: &str, codec: &str) -> ThreadedProducer<DefaultProducerContext> {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", brokers).set("compression.type", codec).create().unwrap()
}

/// Waits until a server has at least `count` numbered lines, and returns their numbers in order.
#[track_caller]
pub fn stored_numbers(url: &str, count: usize) -> Vec<i32> {
    let records = poll("all messages", || {
        let found = try_get(&format!("{url}/api/v1/count"), &[("q", "order")]).ok()?.json();
        (found["count"].as_u64()? >= count as u64).then(|| search_at(url, &[("q", "order")]))
    });
    let texts = records.iter().map(|record| record["body"].as_str().unwrap());
    let mut numbers: Vec<i32> = texts.map(|it| it["order ".len()..].parse().unwrap()).collect();
    numbers.sort_unstable();
    numbers
}

/// Waits until a server has exactly these numbered lines.
#[track_caller]
pub fn assert_each_is_stored_once(url: &str, numbers: Range<i32>) {
    assert_eq!(stored_numbers(url, numbers.len()), Vec::from_iter(numbers));
}

//! The shop: what happens when somebody buys.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use opentelemetry::logs::Severity;
use opentelemetry::trace::SpanKind;
use opentelemetry::{Array, KeyValue, StringValue, Value};

use super::clock::Clock;
use super::exporter::Transport;
use super::incidents::Fate;
use super::service::{ActiveSpan, Headers, Service};
use super::untraced_service::LegacyAuth;

/// Services that a request passes.
pub(super) const SERVICES: usize = 7;
/// A failed one is neither shipped nor confirmed by mail.
pub(super) const SERVICES_OF_A_FAILURE: usize = 5;
/// How far the clock of inventory is ahead.
const CLOCK_AHEAD: Duration = Duration::from_millis(80);
/// How much was bought before the demonstration begins.
const HISTORY: Duration = Duration::from_secs(3_600);
const HISTORY_PACE: Duration = Duration::from_secs(1);
/// Of the first request in it. A multiple of what fates are counted by.
const HISTORY_NUMBER: u64 = 120_000;
/// The exporters hold 2,048 spans and records each, and drop what is more.
const REQUESTS_PER_FLUSH: u64 = 200;

/// The services.
pub(super) struct Shop {
    gateway: Service,
    orders: Service,
    /// The next release of orders, on some of its machines.
    new_orders: Service,
    inventory: Service,
    payments: Service,
    shipping: Service,
    mailer: Service,
    auth: LegacyAuth,
    /// When the demonstration began.
    start: SystemTime,
}

/// A request, and the ids by which it is found.
#[derive(Clone, Debug)]
pub(super) struct Checkout {
    /// Counted from 0.
    pub(super) number: u64,
    pub(super) request_id: String,
    pub(super) trace_id: String,
    pub(super) failed: bool,
}

/// What the services say of an order to each other.
#[derive(Clone, Copy)]
struct Order<'a> {
    number: u64,
    request_id: &'a str,
    fate: Fate,
    clock: &'a Clock,
}

/// The order was not placed.
struct Failed;

impl Shop {
    /// Starts all services. Called within a runtime.
    pub(super) fn open(
        otlp_grpc: SocketAddr,
        otlp_http: SocketAddr,
        http: SocketAddr,
    ) -> anyhow::Result<Shop> {
        let (grpc, plain) = (Transport::Grpc(otlp_grpc), Transport::Http(otlp_http));
        let on_time = Duration::ZERO;
        Ok(Shop {
            gateway: Service::new("gateway", "4.1.0", grpc, on_time)?,
            orders: Service::new("orders", "2.7.3", plain, on_time)?,
            new_orders: Service::new("orders", "2.8.0", plain, on_time)?,
            inventory: Service::new("inventory", "1.12.0", grpc, CLOCK_AHEAD)?,
            payments: Service::new("payments", "3.0.1", plain, on_time)?,
            shipping: Service::new("shipping", "0.9.4", grpc, on_time)?,
            mailer: Service::new("mailer", "1.0.2", plain, on_time)?,
            auth: LegacyAuth::start(http),
            start: SystemTime::now(),
        })
    }

    fn services(&self) -> [&Service; 7] {
        [
            &self.gateway,
            &self.orders,
            &self.new_orders,
            &self.inventory,
            &self.payments,
            &self.shipping,
            &self.mailer,
        ]
    }

    /// Somebody buys.
    pub(super) async fn checkout(self: Arc<Self>, number: u64, clock: Clock) -> Checkout {
        let request_id = uuid::Uuid::new_v4().to_string();
        let fate = Fate::of(number, clock.now(), self.start);
        let user = format!("user-{}", number % 40);
        let request_ids = Value::Array(Array::String(vec![StringValue::from(request_id.clone())]));
        let attributes = vec![
            KeyValue::new("http.request.header.x-request-id", request_ids),
            KeyValue::new("user.id", user.clone()),
        ];
        let work = self.gateway.serve(&clock, &Headers::new(), "/checkout", attributes);
        let begun = clock.now();
        let header = || ("http.request.header.x-request-id", request_id.clone());
        work.log(Severity::Info, "POST /checkout".to_owned(), vec![header()]);
        let verify = work.post(super::untraced_service::NAME, "/verify");
        verify.pass(2).await;
        self.auth.verify(&clock, &request_id, &user, fate.lock_ms).await;
        verify.pass(2).await;
        verify.end();

        let order = Order { number, request_id: &request_id, fate, clock: &clock };
        let call = work.post(self.orders.name(), "/orders");
        call.pass(1).await;
        let bought = self.order(&call.headers(), order).await;
        call.pass(1).await;
        let status = if bought.is_ok() { 200 } else { 502 };
        call.set(KeyValue::new("http.response.status_code", status));
        if bought.is_err() {
            call.fail("BadGateway", "orders answered 502");
        }
        call.end();
        work.set(KeyValue::new("http.response.status_code", status));
        let attributes = vec![header(), ("http.response.status_code", status.to_string())];
        let milliseconds = clock.now().duration_since(begun).unwrap_or_default().as_millis();
        if bought.is_err() {
            work.fail("BadGateway", "the order could not be placed");
            work.log(Severity::Error, format!("502 after {milliseconds} ms"), attributes);
        } else {
            work.log(Severity::Info, format!("200 after {milliseconds} ms"), attributes);
        }
        let trace_id = work.trace_id();
        work.end();
        Checkout { number, request_id, trace_id, failed: fate.fails() }
    }

    async fn order(self: &Arc<Self>, headers: &Headers, order: Order<'_>) -> Result<(), Failed> {
        let Order { number, request_id, fate, clock } = order;
        let service = if fate.new_release { &self.new_orders } else { &self.orders };
        let attributes = vec![
            KeyValue::new("customer.region", fate.region),
            KeyValue::new("feature.new_tax", fate.new_release),
        ];
        let work = service.serve(clock, headers, "/orders", attributes);
        let ids = || vec![("request_id", request_id.to_owned()), ("order.id", number.to_string())];
        work.log(Severity::Info, format!("order {number} received"), ids());
        if fate.tax_fails() {
            let reason = format!("tax region missing: {}", fate.region);
            work.pass(4).await;
            work.log(Severity::Error, format!("order {number} failed: {reason}"), ids());
            work.fail("TaxRegionMissing", &reason);
            work.end();
            return Err(Failed);
        }
        let reserve = work.post(self.inventory.name(), "/reserve");
        self.reserve(&reserve.headers(), order).await;
        reserve.end();

        let charge = work.post(self.payments.name(), "/charge");
        let paid = self.charge(&charge.headers(), order).await;
        charge.pass(1).await;
        if paid.is_err() {
            charge.fail("CardDeclined", "payments answered 402");
            charge.end();
            work.fail("CardDeclined", "the card was declined");
            work.log(
                Severity::Error,
                format!("order {number}: payment failed, stock released"),
                ids(),
            );
            work.end();
            return paid;
        }
        charge.end();

        let ship = work.post(self.shipping.name(), "/label");
        self.label(&ship.headers(), order).await;
        ship.end();
        self.confirm(&work, order).await;
        work.pass(2).await;
        work.end();
        Ok(())
    }

    async fn reserve(&self, headers: &Headers, Order { number, fate, clock, .. }: Order<'_>) {
        let work = self.inventory.serve(clock, headers, "/reserve", Vec::new());
        work.pass(3).await;
        let query = vec![
            KeyValue::new("db.system.name", "postgresql"),
            KeyValue::new("server.address", "pg-main"),
            KeyValue::new("server.port", 5432),
            KeyValue::new("db.query.text", "UPDATE stock SET held = held + 1 WHERE sku = $1"),
            KeyValue::new("db.shard", fate.shard as i64),
        ];
        let update = work.begin(SpanKind::Client, "UPDATE", query);
        update.pass(fate.shard_ms).await;
        update.end();
        work.log(
            Severity::Debug,
            format!("1 unit held for order {number}"),
            vec![("order.id", number.to_string())],
        );
        work.end();
    }

    async fn charge(
        &self,
        headers: &Headers,
        Order { number, request_id, fate, clock }: Order<'_>,
    ) -> Result<(), Failed> {
        let work = self.payments.serve(clock, headers, "/charge", Vec::new());
        work.pass(4).await;
        let bank = work.post("bank.example", "/v2/charges");
        bank.pass(25 + 10 * (number % 4)).await;
        if !fate.card_declined {
            bank.end();
            work.log(
                Severity::Info,
                "card charged".to_owned(),
                vec![("request_id", request_id.to_owned())],
            );
            work.end();
            return Ok(());
        }
        work.log(
            Severity::Warn,
            "the bank is slow, trying again".to_owned(),
            vec![("attempt", "2".to_owned())],
        );
        bank.pass(60).await;
        bank.fail("CardDeclined", "card declined (code 51)");
        bank.end();
        work.fail("CardDeclined", "card declined (code 51)");
        work.log(
            Severity::Error,
            "card declined".to_owned(),
            vec![("request_id", request_id.to_owned()), ("code", "51".to_owned())],
        );
        work.end();
        Err(Failed)
    }

    async fn label(&self, headers: &Headers, Order { number, clock, .. }: Order<'_>) {
        let work = self.shipping.serve(clock, headers, "/label", Vec::new());
        work.pass(7).await;
        work.log(
            Severity::Info,
            format!("label printed for order {number}"),
            vec![("carrier", "snail".to_owned())],
        );
        work.end();
    }

    /// Leaves a message for mailer, which takes it when it likes.
    async fn confirm(
        self: &Arc<Self>,
        work: &ActiveSpan<'_>,
        Order { number, request_id, clock, .. }: Order<'_>,
    ) {
        let queue = || {
            vec![
                KeyValue::new("messaging.system", "rabbitmq"),
                KeyValue::new("messaging.destination.name", "order.confirmed"),
            ]
        };
        let publish = work.begin(SpanKind::Producer, "send order.confirmed", queue());
        let (headers, shop, request_id, clock) =
            (publish.headers(), self.clone(), request_id.to_owned(), clock.fork());
        publish.end();
        let is_past = matches!(clock, Clock::Past(..));
        let mail = async move {
            clock.pass(15).await;
            let work = shop.mailer.receive(
                &clock,
                &headers,
                SpanKind::Consumer,
                "process order.confirmed",
                queue(),
            );
            work.pass(12).await;
            work.log(
                Severity::Info,
                format!("mail sent for order {number}"),
                vec![("request_id", request_id)],
            );
            work.end();
        };
        match is_past {
            true => mail.await,
            false => drop(tokio::spawn(mail)),
        }
    }

    /// Goes through what was bought before the demonstration began, in as little time as it takes
    /// to send it.
    pub(super) async fn relive(self: &Arc<Self>) -> anyhow::Result<()> {
        let mut time = self.start - HISTORY;
        for number in 0.. {
            // The first requests of the demonstration have the numbers before these.
            let _ = self.clone().checkout(HISTORY_NUMBER + number, Clock::at(time)).await;
            if number % REQUESTS_PER_FLUSH == 0 {
                self.flush().await?;
            }
            time += HISTORY_PACE;
            if time + HISTORY_PACE >= self.start {
                break;
            }
        }
        self.flush().await
    }

    /// Sends all that the services hold.
    pub(super) async fn flush(self: &Arc<Self>) -> anyhow::Result<()> {
        self.auth.flush().await?;
        let shop = self.clone();
        tokio::task::spawn_blocking(move || {
            shop.services()
                .into_iter()
                .try_for_each(|service| service.flush().context(service.name()))
        })
        .await?
    }

    /// Sends all that the services hold, and stops them.
    pub(super) async fn close(self: Arc<Self>) -> anyhow::Result<()> {
        self.auth.flush().await?;
        tokio::task::spawn_blocking(move || {
            for service in self.services() {
                if let Err(error) = service.close() {
                    tracing::warn!("{}: not all was sent: {error:#}", service.name());
                }
            }
        })
        .await
        .context("the services did not close")
    }
}

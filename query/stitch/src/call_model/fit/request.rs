//! Runs a request through an invented application, and writes its logs.

use std::sync::Arc;

use needle_model::{CommonFields, Log, RecordId, Severity, UnixNanos, Value};

use super::application::{Action, Application, Service, Statement, Target};
use super::random::Random;
use crate::call_model::Visit;
use crate::call_model::trees::Pairs;
use crate::collect::{LineText, LogHeader, SourceInterner, sort_by_time};
use crate::test_records::EPOCH;

/// The logs of a request, and its true tree.
pub(super) struct SimulatedRequest {
    /// Sorted by time.
    pub(super) logs: Vec<LogHeader>,
    /// The true visit of each log, by its record id.
    visits: Vec<usize>,
    /// The caller of each true visit.
    parents: Vec<Option<usize>>,
}

/// A visit while it runs.
#[derive(Clone)]
struct Handler {
    target: Target,
    instance: usize,
    visit: usize,
    value: usize,
    path: String,
    now: f64,
    /// The id of its job.
    job: usize,
}

struct Runner<'a> {
    application: &'a Application,
    random: &'a mut Random,
    /// Each log with its true time and visit.
    logs: Vec<(f64, usize, Log)>,
    parents: Vec<Option<usize>>,
    /// The number of the client that has sent the request.
    client: usize,
    /// The endpoint at which it has come in.
    route: usize,
}

type Fields = Vec<(&'static str, Value)>;

impl SimulatedRequest {
    pub(super) fn run(application: &Application, random: &mut Random) -> SimulatedRequest {
        let (mut route, mut now) = (random.pick(&application.routes), random.between(0.0, 1e5));
        let client = random.below(250);
        let mut runner = Runner {
            application,
            random,
            logs: Vec::new(),
            parents: Vec::new(),
            client,
            route: route.1,
        };
        loop {
            let handler = runner.handler(None, route, now);
            let (end, has_failed) = runner.serve(handler, None);
            // A client may send a request again with the same id.
            if !runner.random.chance(if has_failed { application.resends } else { 0.005 }) {
                break;
            }
            route = if has_failed { route } else { runner.random.pick(&application.routes) };
            now = end + runner.random.scale(50.0, 5e3);
        }

        let Runner { logs: mut written, parents, .. } = runner;
        written.sort_by(|one, other| one.0.total_cmp(&other.0));
        let mut sources = SourceInterner::default();
        let mut logs = Vec::from_iter((0..).zip(&mut written).map(|(number, (_, _, log))| {
            log.common.record_id = RecordId(number);
            LogHeader { text: Some(LineText::read(log)), ..sources.log_header(log, None) }
        }));
        sort_by_time(&mut [], &mut logs);
        SimulatedRequest {
            logs,
            visits: written.iter().map(|(_, visit, _)| *visit).collect(),
            parents,
        }
    }

    /// Whether one visit, as the model has cut them, is a right parent of another one.
    pub(super) fn true_calls(&self, cut: &[Visit]) -> Pairs<bool> {
        let truth_of = |log: usize| self.visits[self.logs[log].record_id.0 as usize];
        let truths =
            Vec::from_iter(cut.iter().map(|it| truth_of(it.response.unwrap_or(it.logs[0]))));
        let stands_for = |at: usize, truth: usize| {
            let has_line = || cut[at].logs.iter().any(|log| truth_of(*log) == truth);
            truths[at] == truth || !truths.contains(&truth) && has_line()
        };
        Pairs::from_fn(cut.len(), |caller, callee| {
            let parts = (0..cut.len()).filter(|part| truths[*part] == truths[callee]);
            let first = parts.min_by_key(|part| cut[*part].response.is_none());
            if first != Some(callee) {
                return caller != callee && truths[caller] == truths[callee];
            }
            let mut ancestors =
                std::iter::successors(self.parents[truths[callee]], |it| self.parents[*it]);
            match ancestors.find(|it| (0..cut.len()).any(|at| at != callee && stands_for(at, *it)))
            {
                Some(parent) => caller != callee && stands_for(caller, parent),
                None => caller == callee,
            }
        })
    }
}

impl<'a> Runner<'a> {
    fn service(&self, handler: &Handler) -> &'a Service {
        &self.application.services[handler.target.0]
    }

    fn handler(&mut self, caller: Option<&Handler>, target: Target, now: f64) -> Handler {
        let service = &self.application.services[target.0];
        let of_caller = caller.map(|it| (it, &self.service(it).endpoints[it.target.1]));
        let value = of_caller.filter(|(_, endpoint)| endpoint.passes_value).map(|(it, _)| it.value);
        let value = value.unwrap_or_else(|| 10_000 + self.random.below(90_000));
        let path =
            of_caller.filter(|(_, endpoint)| endpoint.passes_path).map(|(it, _)| it.path.clone());
        self.parents.push(caller.map(|caller| caller.visit));
        Handler {
            target,
            instance: self.random.below(service.clocks.len()),
            visit: self.parents.len() - 1,
            value,
            path: path.unwrap_or_else(|| {
                service.endpoints[target.1].path.replace('#', &value.to_string())
            }),
            now,
            job: 100_000 + self.random.below(900_000),
        }
    }

    /// A short time, which a busy machine may prolong.
    fn delay(&mut self, median: f64) -> f64 {
        let (probability, stall) = self.application.stalls;
        let stall =
            if self.random.chance(probability) { self.random.around(stall, 0.8) } else { 0.0 };
        self.random.around(median, 0.4) + stall
    }

    /// Returns the time of the response, and whether it is a failure.
    fn serve(&mut self, mut handler: Handler, caller: Option<&Handler>) -> (f64, bool) {
        let service = self.service(&handler);
        let (endpoint, framing) = (&service.endpoints[handler.target.1], service.framing);
        let mut request = self.client_fields(service, caller);
        if service.is_worker {
            request =
                Vec::from_iter((service.agent < 2).then(|| ("action", text(&endpoint.path[1..7]))));
        } else {
            request
                .extend([("http.request.method", text("POST")), ("url.path", text(&handler.path))]);
        }

        let [first_words, last_words] = match (service.has_usual_words, service.is_worker) {
            (true, true) => ["job started", "job completed"],
            (true, false) => ["request started", "request completed"],
            (false, _) => ["in", "out"],
        };
        let start = handler.now;
        if framing.start {
            self.log(&handler, first_words, request.clone(), false);
        }
        handler.now += self.random.around(service.overhead, 0.4);
        let fails = self.random.chance(endpoint.failures);
        let done = if fails {
            self.random.below(endpoint.actions.len().clamp(1, 3))
        } else {
            endpoint.actions.len()
        };
        let has_failed = !self
            .run_all(&mut handler, &endpoint.actions[..done.min(endpoint.actions.len())])
            || fails;
        if has_failed && !service.names_upstream && self.random.chance(0.7) {
            self.log(&handler, "request failed", Vec::new(), false);
        }

        // A service logs its response a little before or after it sends it.
        handler.now += self.random.around(service.overhead / 2.0, 0.4);
        let response = handler.now + if service.agent == 0 { 0.2 } else { 0.0 };
        handler.now += if service.agent == 0 { 0.0 } else { self.delay(0.2) };
        if framing.end {
            let mut fields = if framing.start && service.agent < 2 { Vec::new() } else { request };
            let status = if has_failed { 503 } else { 200 };
            fields.extend(
                (!service.is_worker && service.logs_status)
                    .then_some(("http.response.status_code", Value::Int(status))),
            );
            fields.extend(
                framing.duration.then_some(("duration_ms", Value::Double(handler.now - start))),
            );
            fields.extend(service.names_upstream.then(|| ("upstream_addr", text("10.1.0.99:80"))));
            self.log(&handler, last_words, fields, framing.is_coarse);
        }
        (response, has_failed)
    }

    fn client_fields(&mut self, service: &Service, caller: Option<&Handler>) -> Fields {
        let is_hidden = self.application.is_on_one_host || service.is_behind_balancer;
        // A proxy passes the user agent and the address of its client on.
        let inner = caller.filter(|caller| !self.service(caller).is_proxy);
        let address = match if service.trusts_proxies { inner } else { caller } {
            None => format!("203.0.113.{}", self.client),
            Some(_) if is_hidden => "127.0.0.1".to_owned(),
            Some(caller) => format!("10.2.{}.{}", caller.target.0, caller.instance),
        };
        let port = match caller.filter(|it| self.service(it).keeps_connections) {
            Some(caller) => {
                30_000 + 100 * caller.target.0 + 10 * caller.instance + self.random.below(4)
            }
            None => 40_000 + self.random.below(20_000),
        };
        let agent = inner.map_or(9 + self.client % 3, |caller| self.service(caller).agent);
        let all = [
            ("client.address", text(&address)),
            ("client.port", Value::Int(port as i64)),
            ("user_agent.original", text(&format!("client/{agent}"))),
        ];
        all.into_iter()
            .zip(service.logs_client)
            .filter(|(_, logs)| *logs)
            .map(|(field, _)| field)
            .collect()
    }

    /// Returns whether all actions have succeeded.
    fn run_all(&mut self, handler: &mut Handler, actions: &[Action]) -> bool {
        actions.iter().all(|action| self.run(handler, action))
    }

    fn run(&mut self, handler: &mut Handler, action: &Action) -> bool {
        match action {
            Action::Work(median) => {
                handler.now +=
                    self.random.around(*median, self.application.spread) + self.delay(0.02);
            }
            Action::Log(statement) => self.log_statement(handler, statement, None),
            Action::Call(target) => return self.call(handler, *target),
            Action::Retry(target, pause) => {
                return (0..3).any(|attempt| {
                    handler.now += pause * f64::from(attempt);
                    self.call(handler, *target)
                });
            }
            Action::Partner(median) => {
                let (url, start) =
                    (format!("http://partner.example/v1/{}", handler.job), handler.now);
                self.report(handler, ("partner", &url), None);
                handler.now += self.random.around(*median, self.application.spread);
                self.report(handler, ("partner", &url), Some((start, false)));
            }
            Action::Enqueue(target, statement) => {
                self.enqueue(handler, *target, statement.as_ref());
            }
            Action::Branch(probability, first, second) => {
                let chosen = if self.random.chance(*probability) { first } else { second };
                return self.run_all(handler, chosen);
            }
            Action::ForRoutes(routes, action) => {
                return routes >> self.route & 1 == 0 || self.run(handler, action);
            }
            Action::Loop(most, body) => {
                return (0..=self.random.below(*most)).all(|_| self.run_all(handler, body));
            }
            Action::Parallel(branches) => return self.run_at_once(handler, branches),
            Action::FanOut(most, target) => {
                let branches = vec![vec![Action::Call(*target)]; 1 + self.random.below(*most)];
                return self.run_at_once(handler, &branches);
            }
            Action::Detached(actions) => _ = self.run_all(&mut handler.clone(), actions),
        }
        true
    }

    fn run_at_once(&mut self, handler: &mut Handler, branches: &[Vec<Action>]) -> bool {
        let (mut end, mut is_fine) = (handler.now, true);
        for branch in branches {
            let mut own = handler.clone();
            is_fine &= self.run_all(&mut own, branch);
            end = end.max(own.now);
            handler.now += self.random.around(self.service(handler).overhead / 2.0, 0.5);
        }
        handler.now = end.max(handler.now);
        is_fine
    }

    fn call(&mut self, handler: &mut Handler, target: Target) -> bool {
        let callee = &self.application.services[target.0];
        let (start, overhead) = (handler.now, self.service(handler).overhead);
        let arrival = start + self.delay(self.application.latency + overhead / 2.0);
        let called = self.handler(Some(handler), target, arrival);
        let host = if self.application.is_on_one_host { "localhost" } else { &callee.host };
        let url = format!("http://{host}:{}{}", 8_000 + target.0, called.path);
        self.report(handler, (&callee.name, &url), None);

        let (mut response, mut has_failed) = self.serve(called, Some(&handler.clone()));
        if self.random.chance(0.002) {
            // The caller gives up, and the callee goes on.
            (response, has_failed) = (self.random.between(arrival, response), true);
        }
        handler.now = response + self.delay(self.application.latency / 2.0 + overhead / 3.0);
        self.report(handler, (&callee.name, &url), Some((start, has_failed)));
        !has_failed
    }

    /// Logs a call before it is made, or with its start and whether it has failed.
    fn report(
        &mut self,
        handler: &Handler,
        (name, url): (&str, &str),
        outcome: Option<(f64, bool)>,
    ) {
        let reporting = self.service(handler).reporting;
        let mut fields =
            vec![if reporting.url { ("url.full", text(url)) } else { ("peer", text(name)) }];
        match outcome {
            None if reporting.before => self.log(handler, "calling", fields, false),
            Some((start, has_failed)) if reporting.after => {
                fields.push((
                    "http.response.status_code",
                    Value::Int(if has_failed { 503 } else { 200 }),
                ));
                fields.extend(
                    reporting
                        .duration
                        .then_some(("duration_ms", Value::Double(handler.now - start))),
                );
                self.log(handler, "called", fields, false);
            }
            _ => {}
        }
    }

    fn enqueue(&mut self, handler: &mut Handler, target: Target, statement: Option<&Statement>) {
        let (waiting, interval) = self.application.services[target.0].waiting;
        let backlog = if self.random.chance(0.1) { self.random.scale(5.0, 300.0) } else { 0.0 };
        let start =
            handler.now + self.delay(waiting) + self.random.between(0.0, interval) + backlog;
        let job = self.handler(Some(handler), target, start);
        handler.now += self.delay(self.application.latency);
        if let Some(statement) = statement {
            self.log_statement(
                handler,
                statement,
                self.application.logs_job_ids.then_some(job.job),
            );
        }
        let (end, has_failed) = self.serve(job, Some(&handler.clone()));
        if has_failed && self.random.chance(0.7) {
            let start = end + self.random.scale(20.0, 1e4);
            let retry = self.handler(Some(handler), target, start);
            self.serve(retry, Some(&handler.clone()));
        }
    }

    fn log_statement(&mut self, handler: &mut Handler, statement: &Statement, job: Option<usize>) {
        let mut fields = Fields::new();
        fields.extend(statement.has_value.then_some(("item", Value::Int(handler.value as i64))));
        fields.extend(job.map(|job| ("sent", Value::Int(job as i64))));
        let service = self.service(handler);
        if service.has_path_on_each_line && !service.is_worker {
            fields.push(("url.path", text(&handler.path)));
        }
        self.log(handler, &statement.message, fields, false);
        handler.now += 0.1;
    }

    fn log(&mut self, handler: &Handler, message: &str, mut fields: Fields, is_coarse: bool) {
        let service = self.service(handler);
        let key = if service.has_usual_words { "job_id" } else { "id" };
        fields.extend(service.is_worker.then_some((key, Value::Int(handler.job as i64))));
        let unit_ns = match (is_coarse || service.is_coarse, service.has_microseconds) {
            (true, _) => 1_000_000_000,
            (false, true) => 1_000,
            (false, false) => 1_000_000,
        };
        let time = UnixNanos(EPOCH)
            .saturating_add_signed(((handler.now + service.clocks[handler.instance]) * 1e6) as i64);
        let instance = text(&format!("{}-{}", service.name, handler.instance));
        let common = CommonFields {
            time: UnixNanos(time.0 - time.0 % unit_ns),
            service: service.name.clone(),
            attributes: fields.into_iter().map(|(key, value)| (key.to_owned(), value)).collect(),
            resource: Arc::new(vec![("service.instance.id".to_owned(), instance)]),
            ..CommonFields::default()
        };
        let severity = if message.ends_with("failed") { Severity::ERROR } else { Severity::INFO };
        let log = Log { common, severity, body: Some(text(message)), ..Log::default() };
        self.logs.push((handler.now, handler.visit, log));
    }
}

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}

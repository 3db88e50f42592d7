//! Invents an application: its services, what their endpoints do, and how they log.

use super::random::Random;

/// A service and one of its endpoints.
pub(super) type Target = (usize, usize);

/// Something that an endpoint does. Times are medians in milliseconds.
#[derive(Clone)]
pub(super) enum Action {
    Work(f64),
    Log(Statement),
    Call(Target),
    /// A call that is repeated if it fails, after a pause.
    Retry(Target, f64),
    /// A call to a service that leaves no logs.
    Partner(f64),
    /// A job for a worker, with the statement that announces it.
    Enqueue(Target, Option<Statement>),
    /// With a probability the first list, and else the second.
    Branch(f64, Vec<Action>, Vec<Action>),
    /// Only in the requests of some routes, which a number chooses.
    ForRoutes(usize, Box<Action>),
    /// Up to so many times.
    Loop(usize, Vec<Action>),
    Parallel(Vec<Vec<Action>>),
    /// The same call up to so many times at once.
    FanOut(usize, Target),
    /// Work for which the response does not wait.
    Detached(Vec<Action>),
}

#[derive(Clone)]
pub(super) struct Statement {
    pub(super) message: String,
    pub(super) has_value: bool,
}

pub(super) struct Endpoint {
    /// `#` stands for an id.
    pub(super) path: String,
    pub(super) actions: Vec<Action>,
    /// The share of its visits that fail.
    pub(super) failures: f64,
    /// Whether it passes its own id and its own path on to its callees.
    pub(super) passes_value: bool,
    pub(super) passes_path: bool,
    /// About how many visits it causes, with its own.
    size: usize,
}

/// What a service writes about each request or job.
#[derive(Clone, Copy, Default)]
pub(super) struct Framing {
    pub(super) start: bool,
    pub(super) end: bool,
    pub(super) duration: bool,
    /// Whether the last line has whole seconds.
    pub(super) is_coarse: bool,
}

/// What a service writes about each of its calls.
#[derive(Clone, Copy, Default)]
pub(super) struct Reporting {
    pub(super) before: bool,
    pub(super) after: bool,
    pub(super) duration: bool,
    /// False if it writes the name of the callee.
    pub(super) url: bool,
}

pub(super) struct Service {
    pub(super) name: String,
    /// The host by which others call it.
    pub(super) host: String,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) framing: Framing,
    pub(super) reporting: Reporting,
    pub(super) is_worker: bool,
    pub(super) names_upstream: bool,
    /// Whether all its lines have whole seconds.
    pub(super) is_coarse: bool,
    pub(super) has_microseconds: bool,
    pub(super) logs_status: bool,
    /// Whether its lines have words such as "started" and "job".
    pub(super) has_usual_words: bool,
    pub(super) is_proxy: bool,
    /// Whether it logs the address that a proxy has got the request from.
    pub(super) trusts_proxies: bool,
    pub(super) has_path_on_each_line: bool,
    /// Whether it logs the address, the port and the user agent of its clients.
    pub(super) logs_client: [bool; 3],
    /// Whether a balancer hides the addresses of its clients.
    pub(super) is_behind_balancer: bool,
    pub(super) keeps_connections: bool,
    pub(super) agent: usize,
    /// The error of the clock of each instance.
    pub(super) clocks: Vec<f64>,
    /// The time that its framework takes before and after a handler.
    pub(super) overhead: f64,
    /// The time that its jobs wait, and the interval in which it polls for them.
    pub(super) waiting: (f64, f64),
}

pub(super) struct Application {
    /// A service calls those before it.
    pub(super) services: Vec<Service>,
    /// Where requests come in, each with its frequency.
    pub(super) routes: Vec<(u32, Target)>,
    pub(super) latency: f64,
    /// How often a process is kept waiting, and for how long.
    pub(super) stalls: (f64, f64),
    /// The deviation of the logarithm of a time of work.
    pub(super) spread: f64,
    pub(super) is_on_one_host: bool,
    pub(super) logs_job_ids: bool,
    /// The share of the failed requests that their clients send again.
    pub(super) resends: f64,
}

/// The habits that the services of one application share.
struct Inventor<'a> {
    random: &'a mut Random,
    services: Vec<Service>,
    pace: f64,
    skew: f64,
    /// The probabilities of work between two actions, of a passed id, of a line at the start or the
    /// end of a handler, and of a service that logs its calls.
    works: f64,
    passes_values: f64,
    logs_at_borders: f64,
    reports: f64,
    /// How the last service frames its requests. Teams often use one stack.
    framing: Option<Framing>,
    sameness: f64,
}

impl Application {
    pub(super) fn invent(random: &mut Random) -> Application {
        let pace =
            if random.chance(0.75) { random.scale(3.0, 20.0) } else { random.scale(0.2, 60.0) };
        let mut inventor = Inventor {
            pace,
            skew: random.pick(&[(55, 0.0), (15, 1.0), (28, 10.0), (2, 20.0)]),
            works: random.between(0.25, 0.95),
            passes_values: random.between(0.0, 0.9),
            logs_at_borders: random.between(0.25, 0.9),
            reports: random.between(0.0, 0.7),
            framing: None,
            sameness: random.pick(&[(70, 0.0), (20, 0.5), (10, 1.0)]),
            services: Vec::new(),
            random,
        };
        let inner = inventor.random.pick(&[(2, 1), (4, 2), (6, 3), (8, 4), (8, 5), (6, 6), (3, 8)]);
        for _ in 0..inner {
            let is_worker = inventor.random.chance(0.18);
            inventor.add_service(is_worker, false);
        }

        let mut routes = Vec::new();
        for _ in 0..inventor.random.pick(&[(85, 1), (15, 2)]) {
            let entry = inventor.add_service(false, true);
            routes.extend((0..inventor.services[entry].endpoints.len()).map(|it| (entry, it)));
        }
        for _ in 0..inventor.random.pick(&[(40, 0), (52, 1), (8, 2)]) {
            routes = inventor.add_proxy(&routes);
        }

        let Inventor { random, services, .. } = inventor;
        let mut routes =
            Vec::from_iter(routes.into_iter().map(|it| (10 + random.below(30) as u32, it)));
        if random.chance(0.15) {
            // A client from outside also calls an inner service.
            let service = random.below(inner);
            routes.push((6, (service, random.below(services[service].endpoints.len()))));
        }
        Application {
            services,
            routes,
            latency: random.scale(0.25, 3.5),
            stalls: (random.between(0.0, 0.2), random.scale(1.0, 8.0)),
            spread: random.between(0.2, 0.9),
            is_on_one_host: random.chance(0.35),
            logs_job_ids: random.chance(0.3),
            resends: random.pick(&[(3, 0.05), (1, 0.9)]),
        }
    }
}

impl Inventor<'_> {
    fn service(&mut self, framing: Framing) -> Service {
        let random = &mut *self.random;
        let (name, number) = (random.word(), self.services.len());
        let reporting = if random.chance(self.reports) {
            let (before, after, duration) = random.pick(&[
                (45, (false, true, false)),
                (27, (false, true, true)),
                (20, (true, false, false)),
                (8, (true, true, false)),
            ]);
            Reporting { before, after, duration, url: random.chance(0.8) }
        } else {
            Reporting::default()
        };
        let instances = random.pick(&[(72, 1), (24, 2), (4, 3)]);
        let logs_address = random.chance(0.7);
        Service {
            host: if random.chance(0.5) { name.clone() } else { format!("10.1.0.{number}") },
            name,
            endpoints: Vec::new(),
            framing,
            reporting,
            is_worker: false,
            names_upstream: false,
            is_coarse: random.chance(0.08),
            logs_status: !framing.start || random.chance(0.85),
            has_usual_words: random.chance(0.6),
            is_proxy: false,
            trusts_proxies: random.chance(0.5),
            has_microseconds: random.chance(0.35),
            has_path_on_each_line: random.chance(0.08),
            logs_client: [logs_address, logs_address && random.chance(0.5), random.chance(0.3)],
            is_behind_balancer: instances > 1 && random.chance(0.7),
            keeps_connections: random.chance(0.6),
            agent: random.below(4),
            clocks: (0..instances).map(|_| self.skew * random.between(-1.0, 1.0)).collect(),
            overhead: random.scale(0.05, 2.5),
            waiting: (
                random.scale(0.5, 10.0),
                if random.chance(0.25) { random.scale(20.0, 2e3) } else { 0.0 },
            ),
        }
    }

    fn framing(&mut self, is_worker: bool) -> Framing {
        if let Some(usual) =
            self.framing.filter(|_| !is_worker && self.random.chance(self.sameness))
        {
            return usual;
        }
        let (start, end, duration, is_coarse) = self.random.pick(&[
            (18, (false, false, false, false)),
            (18, (false, true, false, false)),
            (if is_worker { 8 } else { 25 }, (false, true, true, false)),
            (20, (true, true, true, false)),
            (if is_worker { 25 } else { 5 }, (true, true, false, false)),
            (3, (true, false, false, false)),
            (if is_worker { 0 } else { 8 }, (false, true, false, true)),
            (if is_worker { 0 } else { 4 }, (false, true, true, true)),
        ]);
        let framing = Framing { start, end, duration, is_coarse };
        self.framing = if is_worker { self.framing } else { Some(framing) };
        framing
    }

    fn add_service(&mut self, is_worker: bool, is_entry: bool) -> usize {
        let framing = self.framing(is_worker);
        let mut service = Service { is_worker, ..self.service(framing) };
        let is_quiet = (framing.start || framing.end) && self.random.chance(0.25);
        let pools: [Vec<Statement>; 3] = std::array::from_fn(|_| {
            let count =
                if is_quiet { 0 } else { self.random.pick(&[(3, 1), (3, 2), (2, 3), (2, 5)]) };
            (0..count).map(|_| self.statement()).collect()
        });

        let count = if is_entry {
            self.random.pick(&[(2, 1), (3, 2), (8, 3), (8, 4), (3, 6)])
        } else {
            self.random.pick(&[(4, 1), (4, 2), (2, 3)])
        };
        for _ in 0..count {
            let calls = if is_entry {
                self.random.pick(&[(1, 0), (4, 1), (6, 2), (5, 3), (2, 4)])
            } else {
                self.random.pick(&[(11, 0), (7, 1), (2, 2)])
            };
            let mut endpoint = self.endpoint(&pools, calls, framing);
            endpoint.failures *= if is_worker { 4.0 } else { 1.0 };
            service.endpoints.push(endpoint);
        }
        self.services.push(service);
        self.services.len() - 1
    }

    fn statement(&mut self) -> Statement {
        let random = &mut *self.random;
        let noun = match random.below(40) {
            0 => "task".to_owned(),
            1 | 2 if !self.services.is_empty() => {
                self.services[random.below(self.services.len())].name.clone()
            }
            _ => random.word(),
        };
        Statement { message: format!("{} {noun}", random.word()), has_value: random.chance(0.6) }
    }

    /// `pools` has the statements for the start, the middle and the end of a handler.
    fn endpoint(
        &mut self,
        pools: &[Vec<Statement>; 3],
        calls: usize,
        framing: Framing,
    ) -> Endpoint {
        let (mut actions, mut size) = (Vec::new(), 1);
        let mut unused = pools.clone();
        let mut log =
            |inventor: &mut Inventor<'_>, actions: &mut Vec<Action>, pool: usize, probability| {
                let pool = &mut unused[if inventor.random.chance(0.08) { 1 } else { pool }];
                if !pool.is_empty() && inventor.random.chance(probability) {
                    let log = Action::Log(pool.swap_remove(inventor.random.below(pool.len())));
                    actions.push(match inventor.random.below(40) {
                        0 => Action::Loop(4, vec![log, Action::Work(inventor.pace / 3.0)]),
                        1 | 2 => Action::Branch(0.5, vec![log], Vec::new()),
                        _ => log,
                    });
                }
            };

        self.add_work(&mut actions, 0.15);
        log(self, &mut actions, 0, self.logs_at_borders);
        for _ in 0..calls {
            self.add_work(&mut actions, self.works);
            log(self, &mut actions, 1, 0.2);
            actions.extend(self.call(&mut size));
        }
        if self.random.chance(0.15) {
            let place = self.random.below(actions.len() + 1);
            actions.insert(place, Action::Partner(self.pace * self.random.scale(1.0, 8.0)));
        }
        self.add_work(&mut actions, if calls == 0 { 1.0 } else { self.works });
        log(self, &mut actions, 1, 0.25);
        self.add_work(&mut actions, 0.2);
        let has_line =
            framing.start || framing.end || actions.iter().any(|it| matches!(it, Action::Log(_)));
        log(self, &mut actions, 2, if has_line { self.logs_at_borders } else { 1.0 });
        self.add_work(&mut actions, 0.12);
        if self.random.chance(0.015) {
            let mut later = vec![Action::Work(self.pace * 4.0)];
            later.extend(self.random.chance(0.6).then(|| self.call(&mut size)).flatten());
            later.extend(self.random.chance(0.7).then(|| Action::Log(self.statement())));
            actions.push(Action::Detached(later));
        }

        let (noun, verb) = (self.random.word(), self.random.word());
        Endpoint {
            path: if self.random.chance(0.6) {
                format!("/{noun}/#/{verb}")
            } else {
                format!("/{noun}/{verb}")
            },
            actions,
            failures: self.random.pick(&[(6, 0.0), (3, 0.01), (1, 0.04)]),
            passes_value: self.random.chance(self.passes_values),
            passes_path: self.random.chance(0.02),
            size,
        }
    }

    fn add_work(&mut self, actions: &mut Vec<Action>, probability: f64) {
        if self.random.chance(probability) {
            actions.push(Action::Work(self.random.around(self.pace, 0.7)));
        }
    }

    /// An endpoint of an earlier service, if the request does not get too large by it.
    fn target(&mut self, size: &mut usize, may_be_worker: bool) -> Option<Target> {
        let service = self.random.below(self.services.len().max(1));
        let found = self.services.get(service).filter(|it| may_be_worker || !it.is_worker)?;
        let endpoint = self.random.below(found.endpoints.len());
        let own = found.endpoints[endpoint].size;
        (*size + own <= 11).then(|| {
            *size += own;
            (service, endpoint)
        })
    }

    fn call(&mut self, size: &mut usize) -> Option<Action> {
        let target = self.target(size, true)?;
        let is_job = self.services[target.0].is_worker;
        let call = if is_job {
            let message =
                self.random.pick(&[(45, "job enqueued"), (15, "order accepted"), (40, "")]);
            let statement =
                Statement { message: message.to_owned(), has_value: self.random.chance(0.4) };
            Action::Enqueue(target, (!message.is_empty()).then_some(statement))
        } else {
            Action::Call(target)
        };
        Some(match self.random.below(100) {
            0..15 => {
                let miss = self.random.chance(0.4).then(|| Action::Log(self.statement()));
                Action::Branch(
                    self.random.between(0.08, 0.8),
                    miss.into_iter().chain([call]).collect(),
                    Vec::new(),
                )
            }
            90.. => Action::ForRoutes(self.random.below(1 << 16), Box::new(call)),
            _ if is_job => call,
            15..18 => {
                let other = self.target(size, false).map(Action::Call);
                Action::Branch(self.random.between(0.2, 0.8), vec![call], Vec::from_iter(other))
            }
            18..27 => {
                let mut body = vec![call];
                self.add_work(&mut body, 0.3);
                Action::Loop(2 + self.random.below(3), body)
            }
            27..36 => {
                self.services[target.0].endpoints[target.1].failures =
                    self.random.between(0.05, 0.3);
                Action::Retry(target, self.random.scale(1.0, 100.0))
            }
            36..39 => Action::FanOut(3, target),
            39..64 => {
                let count = self.random.pick(&[(3, 1), (1, 2)]);
                let others = Vec::from_iter((0..count).filter_map(|_| self.target(size, false)));
                let branches = others.into_iter().map(Action::Call).chain([call]);
                let works = self.random.pick(&[(4, 0.0), (1, 0.7)]);
                let branch = |call| {
                    let mut actions = Vec::new();
                    self.add_work(&mut actions, works);
                    actions.push(call);
                    actions
                };
                Action::Parallel(branches.map(branch).collect())
            }
            _ => call,
        })
    }

    /// Adds a proxy in front of some routes, and returns its routes.
    fn add_proxy(&mut self, routes: &[Target]) -> Vec<Target> {
        let (duration, is_coarse) = self.random.pick(&[
            (38, (true, false)),
            (27, (false, true)),
            (29, (true, true)),
            (6, (false, false)),
        ]);
        let mut proxy = self.service(Framing { start: false, end: true, duration, is_coarse });
        (proxy.is_proxy, proxy.names_upstream) = (true, self.random.chance(0.4));
        (proxy.reporting, proxy.overhead, proxy.is_coarse) = (Reporting::default(), 0.1, false);
        let prefix = if self.random.chance(0.15) { "/api" } else { "" };
        for (service, endpoint) in routes {
            proxy.endpoints.push(Endpoint {
                path: format!("{prefix}{}", self.services[*service].endpoints[*endpoint].path),
                actions: vec![Action::Call((*service, *endpoint))],
                failures: 0.0,
                passes_value: true,
                passes_path: false,
                size: 1,
            });
        }
        self.services.push(proxy);
        (0..routes.len()).map(|endpoint| (self.services.len() - 1, endpoint)).collect()
    }
}

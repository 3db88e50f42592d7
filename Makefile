# `make help` lists what there is. Every target can be run again.

.DEFAULT_GOAL := help
.PHONY: help run build install dist lint check test soak interop test-browsers test-deploy test-loggers test-packages test-real-app test-senders docs readme record-real-app record-release
.PHONY: base bench-quick cross
.PHONY: cluster bench bench-causes bench-cluster bench-files bench-flood bench-grafana bench-journeys bench-kafka bench-lines bench-otlp bench-pages bench-peers bench-redaction bench-relations bench-replay bench-shards bench-tails bench-teams fault-injection corruption fuzz power-loss process-kill readers stitch-accuracy tools ui upgrade
CARGO ?= cargo
RECORDS ?= 300000
SPANS ?= $(RECORDS)
SEED ?= 1
TIMES ?= 10
PREFIX ?= /usr/local
PROFILE ?= release
SHARDS ?= 10,1000,10000
DIST ?= dist
DATA ?= ../shared/data

# A CI job has a new checkout. Outside of it, the built dependencies serve the next job too.
ifdef CI
export CARGO_TARGET_DIR ?= $(or $(CI_CACHE),$(or $(HOME),/tmp)/.cache)/needle-target
endif
TARGET_DIR = $(or $(CARGO_TARGET_DIR),target)
export PYTHONDONTWRITEBYTECODE = 1

# The demo, the linter and the tests share one build. Clippy compiles the crates of the workspace,
# because `cargo clippy` would check all dependencies a second time. With the name of
# the real commit, each commit would rebuild the program.
DEV_COMMIT = NEEDLE_COMMIT=dev
DEV = $(DEV_COMMIT) OPENSSL_NO_VENDOR=$(OPENSSL_NO_VENDOR) RUSTC_WORKSPACE_WRAPPER=$(shell clippy-driver --version >/dev/null 2>&1 && echo clippy-driver)
# The tests link the system's OpenSSL, which saves its build. Packages must contain their own.
OPENSSL_NO_VENDOR ?= $(shell pkg-config --exists openssl 2>/dev/null && echo 1 || echo 0)
interop test-deploy test-packages: OPENSSL_NO_VENDOR = 0
DEV_PROGRAM = $(TARGET_DIR)/debug/needle
RUNNER = $(DEV) CARGO="$(CARGO)" SEED=$(SEED) PROPTEST_RNG_SEED=$(SEED) python3 -u tests/runner
TOOLCHAIN = CARGO="$(CARGO)" sh tests/toolchain.sh
SELECTION = $(ONLY) $(if $(IN),--suite $(IN))
WITH_DATA = INTEROP_DATA="$$(realpath -m "$(DATA)")"

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

run: ## a small shop of services with the UI on http://127.0.0.1:7117
	@$(TOOLCHAIN) rust node cc
	$(DEV) $(CARGO) build --locked --no-default-features --features ui
	"$(DEV_PROGRAM)" demo

build: ## the program of the tests, in target/debug; unlike that of `make run`, it has Kafka
	@$(TOOLCHAIN) rust node cc c++ perl
	$(DEV) $(CARGO) build --locked

# The build script of jemalloc runs its own `make install`, which would take our DESTDIR from the
# environment.
install: ## the program, its manual pages and completions; PREFIX=/usr/local DESTDIR= PROFILE=release
	@$(TOOLCHAIN) rust node cc c++ perl
	env -u DESTDIR -u MAKEFLAGS $(CARGO) build --locked --profile $(PROFILE)
	sh deploy/install.sh "$(TARGET_DIR)/$(if $(IS_DEV),debug,$(PROFILE))/needle" "$(DESTDIR)$(PREFIX)"

dist: ## a .tar.gz, a .deb, a Python wheel and SHA256SUMS; DIST=dist, PROGRAM=file packs a built program
	@$(if $(PROGRAM),,$(TOOLCHAIN) rust node cc c++ perl)
	@program="$(PROGRAM)"; [ -n "$$program" ] || program=$$(sh deploy/dist/build-program.sh) || exit; \
	    python3 deploy/dist/package.py --program "$$program" --out "$(DIST)"

lint: system-tools ## formatters, linters and type checkers
	@$(RUNNER) lint

check: lint ## the same, with the rules of the code and the unit tests
	$(DEV) $(CARGO) test --workspace --lib --test tidy

test: system-tools ## lints and tests; installs or skips what is missing; IN=storage or IN=e2e builds and runs one suite, ONLY=text selects Rust tests by name, SEED=7 other records
	@$(RUNNER) test $(SELECTION)

# Each day has another seed.
ifeq ($(origin SEED),file)
soak: SEED := $(shell date +%Y%m%d)
endif
soak: system-tools ## random campaigns, long tests, and MINUTES=60 as in production (IN=production, PROGRAM=file); DURATION=120 seconds for each campaign, SEED=the date, IN=suite ONLY=text
	@echo "SEED=$(SEED)"
	@DURATION=$(or $(DURATION),120) NEXTEST_PROFILE=soak $(RUNNER) soak $(SELECTION)

interop: system-tools ## tests with real SDKs, loggers, log drivers and object stores, an instrumented application, Firefox and WebKit, readers of Parquet, public data, the packages and the deployments; DATA=folder IN=suite ONLY=text
	@$(WITH_DATA) $(RUNNER) interop $(SELECTION)

test-browsers: $(if $(PROGRAM),,build) ## uses the UI in Firefox and WebKit, with the program of the tests or PROGRAM=file
	@sh tests/tools.sh interop
	@sh tests/browsers/run.sh "$(or $(PROGRAM),$(DEV_PROGRAM))"

test-deploy: $(if $(PROGRAM),,build) ## as root, runs the image, the compose files and the chart on Podman, the .deb under systemd, Terraform and the alert rules; PROGRAM=file, OLD=file is the program of 0.2.0
	@sh tests/tools.sh interop
	@old=$$($(if $(OLD),realpath "$(OLD)",$(DEV) CARGO="$(CARGO)" sh tests/bench/base.sh dev 2eb5297d)) \
	    && sh tests/deploy/run.sh "$(or $(PROGRAM),$(DEV_PROGRAM))" "$$old"

cross: $(if $(PROGRAM),,build) ## compiles the program for Arm Linux and uses it under qemu, beside the program of the tests or PROGRAM=file; checks it for Apple silicon
	@sh tests/tools.sh cross
	@sh tests/cross/run.sh "$(or $(PROGRAM),$(DEV_PROGRAM))"

test-loggers: $(if $(PROGRAM),,build) ## imports what real loggers write, with the program of the tests or PROGRAM=file
	@sh tests/tools.sh interop
	@sh tests/loggers/run.sh "$(or $(PROGRAM),$(DEV_PROGRAM))"

test-packages: $(if $(PROGRAM),,build) ## installs and uses each package, with the program of the tests or PROGRAM=file
	@$(MAKE) --no-print-directory dist PROGRAM="$(or $(PROGRAM),$(DEV_PROGRAM))" DIST="$(TARGET_DIR)/packages"
	@$(WITH_DATA) $(if $(PROGRAM),,$(DEV_COMMIT)) sh tests/packages/run.sh "$(TARGET_DIR)/packages"

test-real-app: $(if $(PROGRAM),,build) ## runs a shop under OpenTelemetry's instrumentation, with the program of the tests or PROGRAM=file
	@sh tests/tools.sh interop
	@SEED=$(SEED) sh tests/real_app/run.sh "$(or $(PROGRAM),$(DEV_PROGRAM))"

test-senders: $(if $(PROGRAM),,build) ## sends logs with Docker's log drivers, Traefik, Deno and pino, to the program of the tests or PROGRAM=file
	@sh tests/tools.sh interop
	@sh tests/senders/run.sh "$(or $(PROGRAM),$(DEV_PROGRAM))"

record-real-app: ## saves what that shop exports in tests/real_app/recording, for the browser tests
	@sh tests/tools.sh interop
	@sh tests/real_app/with-packages.sh tests/real_app/record.py

record-release: tools ## saves the files and answers of a released program in tests/compat; PROGRAM=file
	@python3 tests/compat/record.py $(if $(PROGRAM),"$(PROGRAM)",$(error give the released program: PROGRAM=file))

docs: tools ## generates the pages of settings and metrics, the sample settings, OpenAPI and the license notices
	python3 deploy/licenses/generate.py
	@UPDATE_DOCS=1 $(RUNNER) test _is_current

readme: tools build ## takes the screenshot and the terminal output of the README from the demo
	node web/ui/e2e/readme.mjs "$(DEV_PROGRAM)"

# The flag $(2) with the variable $(1), unless that has the default of this file.
flag_if_given = $(if $(filter file,$(origin $(1))),,$(2) $($(1)))

CHECK_PROFILE = case "$(PROFILE)" in dev | tuning | release) ;; \
	*) echo "error: PROFILE=$(PROFILE) is not supported: use dev, tuning or release" >&2; exit 2 ;; esac
# The environment of a build in PROFILE. The base has the same compiler as the new program.
IS_DEV = $(filter dev,$(PROFILE))
IN_PROFILE = $(if $(IS_DEV),$(DEV),$(if $(filter tuning,$(PROFILE)),$(DEV_COMMIT)))
LAST_RELEASE = $(IN_PROFILE) CARGO="$(CARGO)" sh tests/bench/base.sh $(PROFILE)
# Sets the shell's $$base to the file $(1), or else to the last release.
find_base = base=$$($(if $(1),realpath "$(1)",$(LAST_RELEASE)))
CHECK_PROGRAMS = sh tests/bench/check-programs.sh "$(BUILT)" BASE="$(BASE)" PROGRAM="$(PROGRAM)"
BUILT = $(TARGET_DIR)/$(if $(IS_DEV),debug,$(PROFILE))/needle
# Cargo runs the benchmark in tests/support, so its paths must be absolute.
absolute = "$$(realpath -m "$(1)")"
MEASURED = $(call absolute,$(or $(PROGRAM),$(BUILT)))
# Builds the program unless there is PROGRAM, and runs the benchmark with the command $(1).
figures = $(if $(PROGRAM),,$(IN_PROFILE) $(CARGO) build --locked --profile $(PROFILE) &&) \
	TEST_PROGRAM=$(MEASURED) $(1) --locked --workspace --bench figures -- --seed $(SEED)
FIGURES = $(call figures,$(IN_PROFILE) $(CARGO) bench --profile $(PROFILE))
# For the benchmarks that are tests.
TESTS_OF_MEASURED = $(if $(PROGRAM),TEST_PROGRAM=$(MEASURED) $(DEV) $(CARGO) test --workspace,$(CARGO) test --release)
# A comparison has no baseline, so with PROGRAM the build of the tests is enough for the benchmark.
COMPARE = $(if $(PROGRAM),$(call figures,$(DEV) $(CARGO) test),$(FIGURES)) --base "$$base"

ifeq ($(origin PROFILE),file)
base bench-quick: PROFILE = dev
endif
base: ## builds the last release once, outside the checkout, and prints its path; PROFILE=dev
	@$(TOOLCHAIN) rust cc c++ perl
	@$(CHECK_PROFILE)
	@$(LAST_RELEASE)

bench-quick: ## names what costs more than in the last release, in 3 minutes; PROFILE=dev or tuning, BASE=file PROGRAM=file
	@$(TOOLCHAIN) rust node cc c++ perl
	@$(CHECK_PROFILE)
	@$(CHECK_PROGRAMS)
	@$(call find_base,$(BASE)) && $(COMPARE) --quick

bench: ## measures and writes the tables of docs/performance.md; with other RECORDS, SPANS, SEED or PROFILE it only prints; PROGRAM=file measures a built program, also in the other benchmarks; BASE=file names what is worse than in that program or in the last release (RELEASE=file)
ifeq ($(BASE),)
	@$(CHECK_PROFILE)
	@$(CHECK_PROGRAMS)
	@$(FIGURES) $(if $(filter release,$(PROFILE)),--manual "$(CURDIR)") \
		$(call flag_if_given,RECORDS,--records) $(call flag_if_given,SPANS,--spans)
else
	@$(CHECK_PROFILE)
	@$(CHECK_PROGRAMS) RELEASE="$(RELEASE)"
	$(if $(PROGRAM),$(if $(RELEASE)$(call flag_if_given,PROFILE),,$(error the last release needs the profile of PROGRAM: add PROFILE=dev, tuning or release)))
	@$(call find_base,$(RELEASE)) && $(COMPARE) --base "$$(realpath "$(BASE)")" \
		--records $(RECORDS) --spans $(SPANS) --data $(call absolute,$(DATA))
endif

bench-causes: ## cost of `why` on known faults among 4.4 million records, and among TIMES=10 as many
	@$(FIGURES) --causes --times $(TIMES)

bench-cluster: ## CPU of each role on 1, 3 and 6 nodes, requests and statements, slow stores, a million shards, 100 million ids, the agent's lag; ONLY=text, PROGRAM=file leaves out the ids
	@sh tests/tools.sh interop
	@$(if $(PROGRAM),,ID_INDEX_KEYS=100000000 $(CARGO) test --release -p needle-storage --lib -- --ignored --nocapture closed::$(ONLY))
	@CLUSTER_MINIO=1 CLUSTER_NODES=1,3,6 CLUSTER_RECORDS=1000000 CLUSTER_MERGED_RECORDS=8000000 \
		CLUSTER_SHARDS=10000 CLUSTER_COLD_SHARDS=1000 CLUSTER_LISTED_SHARDS=1000000 CLUSTER_ROUNDS=300 \
		CLUSTER_AGENT_SECONDS=60 CLUSTER_AGENT_LINES=20000 \
		$(TESTS_OF_MEASURED) --test cluster -- --include-ignored --nocapture --test-threads 1 costs::$(ONLY)

bench-files: ## commands with --file on MEGABYTES=1000 of JSON lines, beside grep and jq
	@$(FIGURES) --files $(or $(MEGABYTES),1000)

bench-flood: ## response times of one tenant while another sends as fast as it can
	@$(FIGURES) --flood

bench-grafana: ## cost of LogQL and TraceQL beside the same questions in needle's language
	@$(FIGURES) --records $(RECORDS) --spans $(SPANS) --grafana

bench-journeys: ## cost of a journey among RECORDS logs and SPANS spans, and of a very large one
	@$(FIGURES) --records $(RECORDS) --spans $(SPANS) --journey $(or $(JOURNEY),100000)

bench-kafka: ## cost of the same messages in 200 partitions and in 4
	@$(FIGURES) --kafka

bench-lines: ## cost and size of text and JSON lines beside deflate, and their cost through other protocols
	@$(FIGURES) --records $(RECORDS) --lines --data $(call absolute,$(DATA))

bench-otlp: ## all figures of RECORDS logs and SPANS spans: ingest, each query, restarts, a crash, bytes by column
	@$(FIGURES) --records $(RECORDS) --spans $(SPANS) --otlp

bench-pages: ## queries that read all of RECORDS logs and SPANS spans, and of TIMES=10 as many, on one core and on all
	@$(FIGURES) --records $(RECORDS) --spans $(SPANS) --pages --times $(TIMES)

bench-peers: ## the same records and questions for needle, DuckDB and ClickHouse; RECORDS=1000000
	@python3 -m venv $(TARGET_DIR)/peers && $(TARGET_DIR)/peers/bin/pip install --quiet --requirement tests/bench/peers/requirements.txt
	@rm -rf $(TARGET_DIR)/peers/requests && mkdir $(TARGET_DIR)/peers/requests
	@$(FIGURES) --records $(RECORDS) --write $(call absolute,$(TARGET_DIR)/peers/requests)
	@$(TARGET_DIR)/peers/bin/python -B tests/bench/peers/main.py $(MEASURED) $(TARGET_DIR)/peers/requests $(RECORDS) $(SEED)

bench-redaction: ## cost of --redact beside the same records without it
	@$(FIGURES) --records $(RECORDS) --redaction

bench-relations: ## cost of relations beside the service graph and beside one journey
	@$(FIGURES) --records $(RECORDS) --spans $(SPANS) --relations

bench-replay: ## time until a start with a log of LOG_MB accepts, and until all of it is found
	@LOG_MB=$(or $(LOG_MB),1000) $(TESTS_OF_MEASURED) --test fault_injection -- --include-ignored --nocapture long_log

bench-shards: ## cost of an id over 10, 1,000 and 10,000 shards
	@$(FIGURES) --shards $(SHARDS)

bench-tails: ## cost of 200 tails while RECORDS logs are sent, and delay until 50 tails receive a match
	@$(FIGURES) --records $(RECORDS) --tails

bench-teams: ## questions about one of 100 services, beside a store that has only this one; RECORDS=1000000
	@$(FIGURES) --records $(RECORDS) --teams

power-loss: ## simulated power cuts under the real storage; CUTS=10000 SEED=1 DURATION=600
	@CUTS=$(or $(CUTS),10000) SEED=$(SEED) DURATION=$(DURATION) $(CARGO) test --release --test power_loss -- --include-ignored --nocapture --test-threads 1

process-kill: ## kill -9 of the program while it works (as root); KILLS=1000 SEED=1 DURATION=600
	@KILLS=$(or $(KILLS),1000) SEED=$(SEED) DURATION=$(DURATION) $(CARGO) test --release --test process_kill -- --include-ignored --nocapture

fault-injection: ## the program on failing, full and slow file systems (as root); FAULTS=500 SEED=1 DURATION=600
	@FAULTS=$(or $(FAULTS),500) SEED=$(SEED) DURATION=$(DURATION) $(CARGO) test --release --test fault_injection -- --include-ignored --nocapture --test-threads 1

cluster: tools ## kills, failovers, store errors, backups and repairs in random order; SEED=1 DURATION=600 STEPS=kill,failover
	@SEED=$(SEED) DURATION=$(or $(DURATION),600) STEPS=$(STEPS) $(DEV) $(CARGO) test --workspace --test cluster -- --include-ignored --nocapture campaign::faults_in_any_order

upgrade: tools ## replaces the nodes of a released program under load; OLD=file, PROGRAM=file is the new one
	@OLD=$(OLD) $(if $(PROGRAM),TEST_PROGRAM=$(MEASURED)) $(DEV) $(CARGO) test --workspace --test cluster -- --include-ignored --nocapture upgrade::

corruption: ## damaged data folders; FLIPS=10000 SEED=1 DURATION=600
	@FLIPS=$(or $(FLIPS),10000) SEED=$(SEED) DURATION=$(DURATION) $(DEV) $(CARGO) test --workspace --test corruption -- --include-ignored --nocapture

fuzz: ## arbitrary bytes for every reader, guided by coverage; TARGET=query RUNS=1000000 SEED=1 DURATION=600, INPUT=file; PROFILE=dev shares the dependencies of the tests
	@$(if $(IS_DEV),$(DEV),$(DEV_COMMIT)) CARGO=$(CARGO) PROFILE=$(PROFILE) TARGET="$(TARGET)" RUNS=$(RUNS) SEED=$(SEED) DURATION=$(DURATION) INPUT="$(INPUT)" sh tests/fuzz/run.sh

readers: build ## old and new DuckDB, pyarrow, pandas, Polars and Spark read new shards; needs Java 17
	@for age in old new; do venv=$$(sh deploy/dist/venv.sh tools/readers-$$age tests/readers/$$age.txt) \
	    && "$$venv/bin/python" tests/readers/read.py "$(DEV_PROGRAM)" || exit 1; done

stitch-accuracy: ## accuracy of journeys on generated requests; REQUESTS=1500 SEED=1, SHOW=3 prints the first differences
	@REQUESTS=$(or $(REQUESTS),1500) SEED=$(SEED) SHOW=$(SHOW) $(DEV) $(CARGO) test --workspace --test stitch_accuracy -- --include-ignored --nocapture --test-threads 1

tools: system-tools ## installs all that the tests need; without root, it names the command for missing system packages
	sh tests/tools.sh

# What the build and the runner need. As root on Debian, also the packages of the tests.
.PHONY: system-tools
system-tools:
	@$(TOOLCHAIN) --install rust node cc c++ perl python
	@sh tests/tools.sh system

ui: ## installs, checks, tests and builds the browser UI
	cd web/ui && npm ci && npm run check && npm test && npm run build

# Earlier names of targets.
.PHONY: cuts kills faults flips journeys
cuts: power-loss
kills: process-kill
faults: fault-injection
flips: corruption
journeys: stitch-accuracy

# `make help` lists what there is. Every target can be run again.

.DEFAULT_GOAL := help
.PHONY: help run build install dist lint check test soak interop bench docs weights readme record tools
CARGO ?= cargo
SEED ?= 1
PREFIX ?= /usr/local
PROFILE ?= release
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
DEV = NEEDLE_COMMIT=dev OPENSSL_NO_VENDOR=$(OPENSSL_NO_VENDOR) RUSTC_WORKSPACE_WRAPPER=$(shell clippy-driver --version >/dev/null 2>&1 && echo clippy-driver)
# The tests link the system's OpenSSL, which saves its build. Packages must contain their own.
OPENSSL_NO_VENDOR ?= $(shell pkg-config --exists openssl 2>/dev/null && echo 1 || echo 0)
ifeq ($(filter browsers cross loggers readers real_app senders,$(IN)),)
interop: OPENSSL_NO_VENDOR = 0
endif
DEV_PROGRAM = $(TARGET_DIR)/debug/needle
RUNNER = $(DEV) CARGO="$(CARGO)" SEED=$(SEED) PROPTEST_RNG_SEED=$(SEED) python3 -u tests/runner
TOOLCHAIN = CARGO="$(CARGO)" sh tests/toolchain.sh
SELECTION = $(ONLY) $(if $(IN),--suite $(IN))

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-8s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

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
	sh deploy/install.sh "$(TARGET_DIR)/$(patsubst dev,debug,$(PROFILE))/needle" "$(DESTDIR)$(PREFIX)"

dist: ## a .tar.gz, a .deb, a Python wheel and SHA256SUMS; DIST=dist, PROGRAM=file packs a built program
	@$(if $(PROGRAM),,$(TOOLCHAIN) rust node cc c++ perl)
	@program="$(PROGRAM)"; [ -n "$$program" ] || program=$$(sh deploy/dist/build-program.sh) || exit; \
	    python3 deploy/dist/package.py --program "$$program" --out "$(DIST)"

lint: system-tools ## formatters, linters and type checkers
	@$(RUNNER) lint

check: lint ## the same, with the rules of the code and the unit tests
	$(DEV) $(CARGO) test --workspace --lib --test tidy

test: system-tools ## lints and tests; installs or skips what is missing; IN=storage or IN=e2e builds and runs one suite, ONLY=text selects tests by name, SEED=7 other records
	@$(RUNNER) test $(SELECTION)

# Each day has another seed.
ifeq ($(origin SEED),file)
soak: SEED := $(shell date +%Y%m%d)
endif
# A number of faults replaces the default time of a campaign.
SOAK_SECONDS = $(or $(DURATION),$(if $(CUTS)$(FAULTS)$(FLIPS)$(KILLS),,120))
soak: system-tools ## random campaigns for DURATION=120 seconds each, long tests, and MINUTES=60 as in production; SEED=the date, IN=power_loss, cluster, libfuzzer, upgrade, production or another suite, ONLY=text
	@echo "SEED=$(SEED)"
	@DURATION=$(SOAK_SECONDS) $(RUNNER) soak $(SELECTION)

interop: system-tools ## tests with outside programs and public data (DATA=folder); IN=readers, loggers, senders, real_app, browsers, packages, deploy, cross or a Rust suite, ONLY=text, PROGRAM=file
	@INTEROP_DATA="$$(realpath -m "$(DATA)")" $(RUNNER) interop $(SELECTION)

bench: ## writes the tables of docs/performance.md; IN=quick compares with the last release in 3 minutes, BASE=file with that program; docs/internals/benchmarks.md lists the other values of IN
	@$(TOOLCHAIN) rust node cc c++ perl
	@DEV="$(DEV)" CARGO="$(CARGO)" DATA="$(DATA)" sh tests/bench/run.sh

docs: tools ## generates the pages of settings and metrics, the sample settings, OpenAPI and the license notices
	python3 deploy/licenses/generate.py
	@UPDATE_DOCS=1 $(RUNNER) test _is_current

weights: ## fits the weights of the call model again, in 15 minutes and 8 GiB; run it after a change of its signals
	FIT_WEIGHTS=1 $(CARGO) test --locked --release -p needle-stitch --lib the_weights_suit

readme: tools build ## takes the screenshot and the terminal output of the README from the demo
	node web/ui/e2e/readme.mjs "$(DEV_PROGRAM)"

RECORD_release = tests/compat/record.py "$(PROGRAM)"
RECORD_real_app = tests/real_app/record.py
RECORD_faults = tests/real_app/record_faults.py "$(TARGET_DIR)/faults" $(ONLY) $(if $(BUSY),--busy)
record: ## saves data for the tests: IN=release PROGRAM=file for tests/compat, IN=real_app for the browser tests, IN=faults for tests/real_app/score.py
	$(if $(RECORD_$(IN)),,$(error set IN to release, real_app or faults))
	@sh tests/tools.sh $(if $(filter release,$(IN)),complete,interop)
	@PYTHONPATH=tests/harness python3 $(RECORD_$(IN))

tools: system-tools ## installs all that the tests need; without root, it names the command for missing system packages
	sh tests/tools.sh

# What the build and the runner need. As root on Debian, also the packages of the tests.
.PHONY: system-tools
system-tools:
	@$(TOOLCHAIN) --install rust node cc c++ perl python
	@sh tests/tools.sh system

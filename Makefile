# Everything needs Go; `make deps` installs the rest on Debian and its relatives.

GO ?= go
FUZZTIME ?= 10m
MODULE := $(shell sed -n 's/^module //p' go.mod)

# The newer servers that scripts/servers.sh fetches.
NEWER = redis-8 valkey-8 valkey-9

# The stages that .ci/run schedules, besides test and lint. Those of the gate come first, then those of release-check.
GATE = test-build test-simulations test-units test-integration test-quiet test-shipped test-lab test-production
RELEASE = release-simulations release-units release-integration release-variants release-servers release-valkey release-lab $\
	release-production release-overload release-starved

# Tests and linters compile with the same settings, so that they share what is compiled. The settings save time: no profile,
# no data for debuggers, fewer garbage collections in the compiler, no optimisation of large packages whose speed does not matter,
# and no inlining in those that neither clients' commands nor simulations spend their time in.
UNINLINED = net/http/... crypto/tls crypto/x509/... text/template/... html/template google.golang.org/protobuf/... go.opentelemetry.io/... $\
	$(addprefix github.com/,$(addsuffix /...,alicebob gdamore hashicorp prometheus santhosh-tekuri)) $\
	$(addprefix $(MODULE)/internal/,$(addsuffix /...,admin app backup cli demo discovery kube pools quorums store tracing))
UNOPTIMISED = github.com/redis/go-redis/v9 k8s.io/... sigs.k8s.io/... go.etcd.io/... google.golang.org/grpc/... github.com/redis/rueidis/... $\
	github.com/compose-spec/... github.com/json-iterator/... github.com/fxamacker/... github.com/hibiken/... $(MODULE)/integration
TESTFLAGS := $(GOFLAGS) -trimpath -buildvcs=false -pgo=off '-toolexec=env GOGC=400' -ldflags=-w -gcflags=all=-dwarf=false $\
	$(foreach package,$(UNINLINED),'-gcflags=$(package)=-dwarf=false -l') $\
	$(foreach package,$(UNOPTIMISED),'-gcflags=$(package)=-dwarf=false -N -l')
COMPILING = deps test test-area lint $(GATE) $(filter-out release-valkey,$(RELEASE))
$(COMPILING): export CGO_ENABLED = 0
$(COMPILING): export GOFLAGS = $(TESTFLAGS)
$(GATE) release-integration: export RINGMAIN_ALL = 1
test-area $(filter-out release-valkey release-integration,$(RELEASE)): export RINGMAIN_RELEASE = 1

UNITS = GO="$(GO)" "$(CURDIR)/scripts/units.sh"
CHOSEN = GO="$(GO)" scripts/chosen.sh
INTEGRATION = GO="$(GO)" scripts/integration.sh
LAB = GO="$(GO)" scripts/lab.sh
PACKAGES = $(GO) list ./... | grep -v -e /integration
# The packages whose tests need no race detector: simulations, and other code that runs on one goroutine.
SEQUENTIAL = ^$(MODULE)/(docs|proxy|resp|router|internal/(admin/(dashboard|findings|preview)|arch|chartfiles|cli/(installer|production)|$\
	command|config|consensus/(counter|lock|terms|voting)|dbkey|fleet/rotation|ioloop/sim|kube/even|metric/hotkeys|peers|pools/sample|$\
	replication/replset|scan|servererr|serverinfo|state(/advice|/record)?$$|testkit/(simredis|tier/list)|topology/layout))
SEQUENTIAL_PACKAGES = $$($(PACKAGES) -e /simtest | grep -E '$(SEQUENTIAL)')
CONCURRENT_PACKAGES = $$($(PACKAGES) | grep -vE '$(SEQUENTIAL)')

.DEFAULT_GOAL := all
.PHONY: all help help-all build install uninstall packages image deps test test-all test-area release-check lint torture fuzz bench bench-quick bench-tls bench-quorum bench-pipelines bench-large bench-moves bench-restore bench-failover bench-outages bench-sidecars bench-replicas bench-delay bench-features bench-ab profile
.PHONY: test.units test.integration $(GATE) $(RELEASE)

all: build # `make` without a target
	@echo "built ./ringmain. The targets of make:"
	@$(MAKE) --no-print-directory help

# In the comment of a target, two signs put it into `make help`, and three into `make help-all`.
help:
	@sed -n 's/^\([a-z-]*\):[^#]*## /  \1\t/p' Makefile | expand -t 23
	@echo "\`make help-all\` adds the stages of the gate and the release check, fuzzing and further benchmarks."

help-all:
	@sed -n 's/^\([a-z-]*\):[^#]*## /  \1\t/p' Makefile | expand -t 23
	@echo
	@sed -n 's/^\([a-z-]*\):[^#]*### /  \1\t/p' Makefile | expand -t 23

build: ## builds the static binary ./ringmain
	@GO="$(GO)" scripts/build.sh ringmain

install: ## installs ./ringmain and its files: make install PREFIX=/usr/local DESTDIR=
	@[ -x ringmain ] || $(MAKE) build
	@PREFIX="$(PREFIX)" SYSCONFDIR="$(SYSCONFDIR)" DESTDIR="$(DESTDIR)" scripts/install.sh

uninstall: ## removes what `make install` has installed, except for the configuration
	@PREFIX="$(PREFIX)" SYSCONFDIR="$(SYSCONFDIR)" DESTDIR="$(DESTDIR)" scripts/install.sh uninstall

packages: ## builds archives, .deb and .rpm packages and container images into dist/
	@scripts/deps.sh image
	@GO="$(GO)" scripts/packages.sh dist

image: ## builds the container image as the archive ringmain.tar: make image IMAGE=registry.example/ringmain:1.0
	@scripts/deps.sh image
	@GO="$(GO)" IMAGE="$(IMAGE)" scripts/image.sh ringmain.tar

deps: ## installs what all tests and linters need: redis, twemproxy, gcc, buildah, …
	@GO="$(GO)" scripts/deps.sh $(PART)

test: ## runs the tests that need only Go and Redis or Valkey
	@scripts/deps.sh redis
	@echo "Building. The first time, this takes some minutes."
	@GO="$(GO)" scripts/build-tests.sh plain
	@$(MAKE) --no-print-directory -k -j2 test.units test.integration
	@$(INTEGRATION) +Quiet
	@echo "Passed. \`make test-all\` and \`make release-check\` add the tests that take long, or need other programs."

# The simulations take longest, mostly on one processor, so they begin first.
test.units:
	@$(UNITS) units -count=1 -p 3 ./proxy/simtest $$($(PACKAGES) -e /simtest)

test.integration:
	@$(INTEGRATION) -Quiet

test-all: ## runs the gate, .ci/run, which each change must pass; it needs Debian and root
	@.ci/run

test-build: deps ### builds what the gate's tests start
	@GO="$(GO)" scripts/build-tests.sh plain
	@printf '%s\n' others 'race shipped' | GO="$(GO)" xargs -L 1 -P 2 scripts/build-tests.sh

test-simulations: deps ### runs the simulations and mutants in the gate's list, with all their seeds
	@$(CHOSEN) simulations+Gate ./proxy/simtest +Gate

test-units: deps ### repeats unit tests with the race detector, Redis 7.0 or other programs, and adds the listed ones
	@$(CHOSEN) sequential+Gate $(SEQUENTIAL_PACKAGES) +Gate +Differs -- -p 3
	@CGO_ENABLED=1 $(CHOSEN) race+Gate $(CONCURRENT_PACKAGES) +Gate -- -race -p 4

test-integration: deps ### runs the gate's integration tests that bear a busy machine
	@$(INTEGRATION) +Gate -Quiet

test-quiet: deps ### runs those that need a quiet one, such as all fleets
	@$(INTEGRATION) +Gate +Quiet

test-shipped: deps ### repeats some of them with the program that `make build` makes
	@BUILD=shipped $(INTEGRATION) +Gate +Shipped

test-lab: deps ### runs the gate's tests of the packages, the image, the chart and the benchmarks
	@$(LAB) +Gate -Quiet

test-production: deps ### follows the listed pages of the manual on simulated machines, which need a quiet one
	@$(LAB) +Gate +Quiet

test-area: deps ## runs all tests of an area, also the costly ones: make test-area AREA=quorums
	@GO="$(GO)" scripts/area.sh "$(AREA)"

release-check: ## runs what the gate leaves out
	@.ci/run $(RELEASE)

release-simulations: export TESTTIMEOUT ?= 70m
release-simulations: deps ### runs the other simulations and mutants, with all their seeds
	@$(CHOSEN) simulations+Release ./proxy/simtest +Release

release-units: deps ### runs all unit tests, also the costly ones
	@$(UNITS) sequential -count=1 -p 3 $(SEQUENTIAL_PACKAGES)
	@CGO_ENABLED=1 $(UNITS) race -count=1 -race -p 4 $(CONCURRENT_PACKAGES)

release-integration: deps ### runs the other integration tests as the gate would: with the race detector, and without their variants
	@status=0; $(INTEGRATION) +Release || status=1; BUILD=shipped $(INTEGRATION) +Shipped && exit $$status

release-variants: deps ### runs the integration tests with further clients, servers, stores and topologies
	@BUILD=plain $(INTEGRATION) +Variant -Overload

release-servers: deps ### repeats some integration tests on newer servers, and with the event loop for other systems
	@status=0; for server in $(NEWER); do BUILD=plain RINGMAIN_REDIS=$$server $(INTEGRATION) +Newer || status=1; done; \
	  BUILD=foreign $(INTEGRATION) +Foreign && exit $$status

release-valkey: ### runs `make test` with only Valkey in PATH, and without root
	@scripts/contributor.sh valkey-9.0 $(MAKE) --no-print-directory test

release-lab: deps ### runs all tests of the packages, the image, the chart and the benchmarks
	@$(LAB) -Quiet

release-production: deps ### follows all production pages and runbooks on simulated machines
	@$(LAB) +Quiet

release-overload: deps ### floods proxies, and runs so many fleets at once that they starve each other
	@status=0; $(INTEGRATION) +Overload || status=1; BUILD=plain JOBS=6 $(INTEGRATION) +Turn && exit $$status

release-starved: deps ### repeats tests of fleets with default timeouts, beside eight busy loops and with their files on a disk
	@RINGMAIN_STARVED=1 BUSY=8 BUILD=plain JOBS=1 TESTTIMEOUT=5m $(INTEGRATION) +Starved

# go vet does not have the check scannererr yet.
CROSSVET = crossvet -scannererr=false

lint: export PATH := $(CURDIR)/tmp/bin:$(PATH)
lint: export GOGC = 300
lint: ## runs gofmt, go vet (for macOS and Windows too), staticcheck, shellcheck, ESLint and actionlint
	@GO="$(GO)" scripts/deps.sh lint
	@scripts/gofmt.sh
	scripts/lint-scripts.sh
	for module in . lab .ci/tools; do (cd $$module && $(GO) vet ./... && staticcheck ./...) || exit 1; done
	for system in darwin windows; do (cd lab && GOOS=$$system $(CROSSVET) ./bench) && GOOS=$$system $(CROSSVET) ./... || exit 1; done

torture: deps ### runs the tests with large budgets, the integration tests on newer servers, then fuzzing: FUZZTIME=10m for each target
	RINGMAIN_TORTURE=1 CGO_ENABLED=1 $(GO) test -race -vet=off -count=1 -timeout 3h ./...
	RINGMAIN_TORTURE=1 $(GO) test -v -vet=off -count=1 -timeout 3h ./proxy/simtest ./internal/topology ./internal/consensus/lock \
	  ./internal/consensus/counter
	RINGMAIN_TORTURE=1 $(GO) test -C lab -vet=off -count=1 -timeout 3h ./...
	for server in $(NEWER); do \
	  BUILD=plain RINGMAIN_RELEASE=1 RINGMAIN_REDIS=$$server $(INTEGRATION) || exit 1; done
	for server in redis-8 valkey-9; do \
	  BUILD=plain RINGMAIN_TORTURE=1 RINGMAIN_REDIS=$$server TESTTIMEOUT=30m $(INTEGRATION) TenMinutesOfFaults || exit 1; done
	for server in redis-8.8 valkey-9; do \
	  BUILD=plain RINGMAIN_TORTURE=1 RINGMAIN_REDIS=$$server TESTTIMEOUT=30m $(INTEGRATION) BackupUnderLoad || exit 1; done
	@$(MAKE) fuzz

fuzz: ### fuzzes every target for FUZZTIME
	@GO="$(GO)" scripts/fuzz.sh $(FUZZTIME)

bench: deps ## compares with twemproxy and redis-server; with predixy, too: make bench PREDIXY=<path of its binary>
	$(GO) run -C lab ./bench $(BENCHFLAGS)
	$(GO) run -C lab ./bench -features $(BENCHFLAGS)

bench-quick: deps ### like bench, with fewer and shorter runs, in less than two minutes
	$(GO) run -C lab ./bench -quick $(BENCHFLAGS)

bench-tls: deps ### compares clients with TLS with clients without it, and with twemproxy behind stunnel
	$(GO) run -C lab ./bench -tls $(BENCHFLAGS)

bench-quorum: deps ### compares locks and counters with plain INCR, redsync and etcd, in less than ten minutes
	$(GO) run -C lab ./bench -quorum $(BENCHFLAGS)

bench-pipelines: deps ### measures the effect of very long pipelines on other clients
	$(GO) run -C lab ./bench -pipelines $(BENCHFLAGS)

bench-large: deps ### measures the effect of very large replies on other clients
	$(GO) run -C lab ./bench -large $(BENCHFLAGS)

bench-moves: deps ### measures how keys move to a new server, beside redis-cli --cluster rebalance; needs 4 GB of memory
	$(GO) run -C lab ./bench -moves $(BENCHFLAGS)

bench-restore: deps ### measures a restore, beside redis-cli --pipe; needs 16 GB of memory
	$(GO) run -C lab ./bench -restore $(BENCHFLAGS)

bench-failover: deps ### measures lost writes and the pause when a primary fails, beside Sentinel and Redis Cluster
	$(GO) run -C lab ./bench -failover $(BENCHFLAGS)

bench-outages: deps ### measures failed commands, old values and waits when a server of a cache fails, beside twemproxy
	$(GO) run -C lab ./bench -outages $(BENCHFLAGS)

bench-sidecars: deps ### measures the idle load and the time to reroute of 5, 30 and 1,000 sidecars
	$(GO) run -C lab ./bench -sidecars $(BENCHFLAGS)

bench-replicas: deps ### compares the throughput with a managed replica to that with an asynchronous one
	$(GO) run -C lab ./bench -replicas $(BENCHFLAGS)

bench-delay: deps ### measures round trips, percentiles and moves with distant servers, beside direct connections and twemproxy
	$(GO) run -C lab ./bench -delay $(BENCHFLAGS)

bench-features: deps ### only the second part of bench: what a managed pool, a fleet, replicas, TLS and guarded scripts cost
	$(GO) run -C lab ./bench -features $(BENCHFLAGS)

bench-ab: deps ### compares this tree with an older one: make bench-ab BASE=<revision>
	@GO="$(GO)" scripts/bench-ab.sh "$(BASE)" $(BENCHFLAGS)

profile: deps ### renews default.pgo, with which the compiler optimises Ringmain
	@GO="$(GO)" scripts/profile.sh

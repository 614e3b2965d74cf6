# Everything needs Go; `make deps` installs the rest on Debian and its relatives.

GO ?= go
STATICCHECK = honnef.co/go/tools/cmd/staticcheck@v0.8.2
FUZZTIME ?= 10m

# The newer servers that scripts/servers.sh fetches, and parts of the names of the tests whose results may depend on
# the server.
NEWER = redis-8 valkey-8 valkey-9
ON_NEWER = ClusterMap|WithWhichDataAServerIsBack|ANewAddress|AreNoLeftovers|AccountCannotAccess|$\
	EveryCommandReplies|HeldBack|CommandsOfAModule|WaitCounts|SubscriberCounts|LocksCountersAndPlainKeys|LocksAreGranted|ScriptsOfLockLibraries|$\
	EveryAcknowledgedChange|ALockNeverHasTwoHolders|NothingStaleIsReadWhereServers|ScriptsThatUseKeys|ScriptsWithoutKeys|StrictKeys|ReportedScripts|LostItsScripts|$\
	OwnErrors|ScriptsFollowTheirKeys|WhileTheirHashSlotMoves|SELECTInACluster|RedirectedTracking|ConfigSet|$\
	KeepsAllKeysOfASoleProxy|IsReportedToAMove|BigKeysMove|BusyConsumerGroups|KeysMoveToARedisCluster|NobodySeesAWrite|DoesNotWipeItsReplica|$\
	UnfitReplicas

# Tests and linters compile with the same settings, so that they share what is compiled. The settings save time: no profile,
# no data for debuggers, fewer garbage collections in the compiler, and no optimisation of go-redis, which alone takes a minute.
test test-all lint: export CGO_ENABLED = 0
test test-all lint: export GOFLAGS := $(GOFLAGS) -trimpath -buildvcs=false -pgo=off '-toolexec=env GOGC=400' $\
	-gcflags=all=-dwarf=false '-gcflags=github.com/redis/go-redis/v9=-dwarf=false -N -l'
test-all: export RINGMAIN_ALL = 1

GOTEST = $(GO) test -vet=off -count=1 -timeout 30m
UNITS = $(GO) list ./... | grep -v -e /integration -e '/deploy$$'
INTEGRATION = GO="$(GO)" scripts/integration.sh

.DEFAULT_GOAL := all
.PHONY: all help build install uninstall packages image deps test test-all lint torture fuzz bench bench-quick bench-tls bench-quorum bench-pipelines bench-large bench-moves bench-failover bench-replicas bench-features bench-ab profile
.PHONY: test.units test.integration test-all.simulations test-all.servers

all: build # `make` without a target
	@echo "built ./ringmain. The targets of make:"
	@$(MAKE) --no-print-directory help

help: ## lists the targets
	@sed -n 's/^\([a-z-]*\):[^#]*## /  \1\t/p' Makefile | expand -t 19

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
	@scripts/deps.sh

test: ## runs the tests that need only Go and redis-server, in five to six minutes
	@scripts/deps.sh redis
	$(GO) build ./internal/app ./internal/testkit/redistest # once, for both of the next parts
	@$(MAKE) --no-print-directory -k -j2 test.units test.integration
	@echo "Passed. \`make test-all\` also runs the tests that take long, or need other programs."

test.units:
	$(GOTEST) -p 3 $$($(UNITS))

test.integration:
	JOBS=6 $(INTEGRATION)

test-all: deps ## runs all tests, also with the race detector and on newer servers; needs Debian and root
	@$(MAKE) --no-print-directory -k -j2 test-all.simulations test-all.servers

# These use the processors while the other tests wait. A simulation is one goroutine, so it needs no race detector.
test-all.simulations:
	nice $(GOTEST) -timeout 60m ./proxy/simtest ./internal/pools/topology

test-all.servers:
	CGO_ENABLED=1 $(GOTEST) -race $$($(UNITS) -e '/simtest$$' -e '/topology$$' -e '/lock$$' -e '/bench$$')
	$(GOTEST) ./internal/quorums/lock ./internal/quorums/counter ./bench ./deploy
	$(INTEGRATION) . -race -tags browser
	$(INTEGRATION) 'TLS|Pipeline|Drain' -tags foreign,browser # with the event loop for other platforms
	for server in $(NEWER); do RINGMAIN_REDIS=$$server $(INTEGRATION) '$(ON_NEWER)' || exit 1; done

lint: ## runs gofmt, go vet (for macOS and Windows too), staticcheck, apidiff, shellcheck and ESLint
	@scripts/deps.sh lint
	@scripts/gofmt.sh
	scripts/lint-scripts.sh
	$(GO) vet -tags browser ./...
	GOOS=darwin $(GO) vet -gcflags='all=-dwarf=false -N -l' ./...
	GOOS=windows $(GO) vet -gcflags='all=-dwarf=false -N -l' ./...
	$(GO) run $(STATICCHECK) -tags browser ./...
	@GO="$(GO)" scripts/apidiff.sh

torture: deps ## runs the tests with large budgets, the integration tests on newer servers, then fuzzing: FUZZTIME=10m for each target
	RINGMAIN_TORTURE=1 CGO_ENABLED=1 $(GO) test -race -tags browser -vet=off -count=1 -timeout 3h ./...
	RINGMAIN_TORTURE=1 $(GO) test -vet=off -count=1 -timeout 3h ./proxy/simtest ./internal/pools/topology ./internal/quorums/lock \
	  ./internal/quorums/counter
	for server in $(NEWER); do \
	  RINGMAIN_ALL=1 RINGMAIN_REDIS=$$server $(INTEGRATION) . -tags browser || exit 1; done
	for server in redis-8 valkey-9; do \
	  RINGMAIN_TORTURE=1 RINGMAIN_REDIS=$$server TESTTIMEOUT=30m $(INTEGRATION) TenMinutesOfFaults || exit 1; done
	@$(MAKE) fuzz

fuzz: ## fuzzes every target for FUZZTIME
	@GO="$(GO)" scripts/fuzz.sh $(FUZZTIME)

bench: deps ## compares with twemproxy and redis-server; with predixy, too: make bench PREDIXY=<path of its binary>
	$(GO) run ./bench $(BENCHFLAGS)
	$(GO) run ./bench -features $(BENCHFLAGS)

bench-quick: deps ## like bench, with fewer and shorter runs, in less than two minutes
	$(GO) run ./bench -quick $(BENCHFLAGS)

bench-tls: deps ## compares clients with TLS with clients without it, and with twemproxy behind stunnel
	$(GO) run ./bench -tls $(BENCHFLAGS)

bench-quorum: deps ## compares locks and counters with plain INCR, redsync and etcd, in less than ten minutes
	$(GO) run ./bench -quorum $(BENCHFLAGS)

bench-pipelines: deps ## measures the effect of very long pipelines on other clients
	$(GO) run ./bench -pipelines $(BENCHFLAGS)

bench-large: deps ## measures the effect of very large replies on other clients
	$(GO) run ./bench -large $(BENCHFLAGS)

bench-moves: deps ## measures how keys move to a new server, beside redis-cli --cluster rebalance; needs 4 GB of memory
	$(GO) run ./bench -moves $(BENCHFLAGS)

bench-failover: deps ## measures lost writes and the pause when a primary fails, beside Sentinel and Redis Cluster
	$(GO) run ./bench -failover $(BENCHFLAGS)

bench-replicas: deps ## compares the throughput with a managed replica to that with an asynchronous one
	$(GO) run ./bench -replicas $(BENCHFLAGS)

bench-features: deps ## only the second part of bench: what a managed pool, a fleet, replicas, TLS and guarded scripts cost
	$(GO) run ./bench -features $(BENCHFLAGS)

bench-ab: deps ## compares this tree with an older one: make bench-ab BASE=<revision>
	@GO="$(GO)" scripts/bench-ab.sh "$(BASE)" $(BENCHFLAGS)

profile: deps ## renews default.pgo, with which the compiler optimises Ringmain
	@GO="$(GO)" scripts/profile.sh

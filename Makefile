# Everything needs Go; `make deps` installs the rest on Debian and its relatives.

GO ?= go
STATICCHECK = honnef.co/go/tools/cmd/staticcheck@v0.8.2
FUZZTIME ?= 10m
TESTTIMEOUT ?= 40m

# The newer servers that scripts/servers.sh fetches, and parts of the names of the tests whose results may depend on
# the server.
NEWER = redis-8 valkey-8 valkey-9
ON_NEWER = ClusterMap|WithWhichDataAServerIsBack|ANewAddress|AreNoLeftovers|AccountCannotAccess|$\
	EveryCommandReplies|HeldBack|CommandsOfAModule|WaitCounts|SubscriberCounts|LocksCountersAndPlainKeys|LocksAreGranted|ScriptsOfLockLibraries|$\
	EveryAcknowledgedChange|ALockNeverHasTwoHolders|NothingStaleIsReadWhereServers|ScriptsThatUseKeys|ScriptsWithoutKeys|StrictKeys|ReportedScripts|LostItsScripts|$\
	OwnErrors|ScriptsFollowTheirKeys|WhileTheirHashSlotMoves|SELECTInACluster

INTEGRATION = GO="$(GO)" TESTTIMEOUT=$(TESTTIMEOUT) scripts/integration.sh

.DEFAULT_GOAL := all
.PHONY: all help build install uninstall packages image deps test lint torture fuzz bench bench-quick bench-tls bench-quorum bench-pipelines bench-large bench-ab profile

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

deps: ## installs what the tests need: redis, twemproxy, gcc, buildah, …
	@scripts/deps.sh

test: deps ## runs all tests with the race detector; `make lint` runs vet
	CGO_ENABLED=1 $(GO) test -race -pgo=off -vet=off -timeout $(TESTTIMEOUT) $$($(GO) list ./... | grep -v '/integration$$')
	CGO_ENABLED=1 $(INTEGRATION) . -race
	$(INTEGRATION) 'TLS|Pipeline|Drain' -tags foreign # with the event loop for other platforms
	$(GO) test -vet=off -timeout $(TESTTIMEOUT) ./proxy/simtest # with all seeds: the race detector makes simulations eight times slower
	for server in $(NEWER); do RINGMAIN_REDIS=$$server $(INTEGRATION) '$(ON_NEWER)' || exit 1; done

lint: ## runs gofmt, go vet (for macOS and Windows too), staticcheck, apidiff
	@scripts/gofmt.sh
	$(GO) vet ./...
	GOOS=darwin $(GO) vet ./...
	GOOS=windows $(GO) vet ./...
	$(GO) run $(STATICCHECK) ./...
	@GO="$(GO)" scripts/apidiff.sh

torture: deps ## runs the tests with large budgets, the integration tests on newer servers, then fuzzing: FUZZTIME=10m for each target
	RINGMAIN_TORTURE=1 CGO_ENABLED=1 $(GO) test -race -vet=off -count=1 -timeout 3h ./...
	RINGMAIN_TORTURE=1 $(GO) test -vet=off -count=1 -timeout 3h ./proxy/simtest ./internal/quorums/lock
	for server in $(NEWER); do \
	  RINGMAIN_REDIS=$$server $(INTEGRATION) || exit 1; done
	@$(MAKE) fuzz

fuzz: ## fuzzes every target for FUZZTIME
	@GO="$(GO)" scripts/fuzz.sh $(FUZZTIME)

bench: deps ## compares with twemproxy and redis-server; with predixy, too: make bench PREDIXY=<path of its binary>
	$(GO) run ./bench $(BENCHFLAGS)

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

bench-ab: deps ## compares this tree with an older one: make bench-ab BASE=<revision>
	@GO="$(GO)" scripts/bench-ab.sh "$(BASE)" $(BENCHFLAGS)

profile: deps ## renews default.pgo, with which the compiler optimises Ringmain
	@GO="$(GO)" scripts/profile.sh

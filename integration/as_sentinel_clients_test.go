package integration

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
)

// sentinelClients are libraries in Sentinel mode. Each increments the key with its name, under this client name, until ctx ends.
var sentinelClients = map[string]func(ctx context.Context, name string, sentinels []string) (output string){
	"redis-py":   countingProgram("/usr/bin/python3", "python/sentinel.py"),
	"redis-rb":   countingProgram("/usr/bin/ruby", "ruby/sentinel.rb"),
	"ioredis":    countingProgram("node", "node/sentinel.js"),
	"node-redis": countingProgram("node", "node/sentinel.js"),
	"Predis":     countingProgram("/usr/bin/php", "php/sentinel.php"),
	"go-redis":   countWithGoRedis,
	"rueidis":    countWithRueidis,

	"rueidis-keepalive": countWithRueidis,
}

func countingProgram(interpreter, file string) func(context.Context, string, []string) string {
	return func(ctx context.Context, name string, sentinels []string) string {
		out, err := exec.CommandContext(ctx, interpreter, slices.Concat([]string{clientFile(file), name}, sentinels)...).CombinedOutput()
		return fmt.Sprintf("%s%v", out, err)
	}
}

func countWithRueidis(ctx context.Context, name string, sentinels []string) string {
	path, err := golangProgram()
	if err != nil {
		return err.Error()
	}
	out, err := exec.CommandContext(ctx, path, append([]string{"sentinel", name}, sentinels...)...).CombinedOutput()
	return fmt.Sprintf("%s%v", out, err)
}

// countWithGoRedis is told only the first sentinel, because it would take the fastest. It learns the others from this one. It only
// leaves a silent sentinel if a question times out before the dial that has asked it, and it asks twice.
func countWithGoRedis(ctx context.Context, name string, sentinels []string) string {
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels[:1], ClientName: name,
		DialTimeout: 5 * time.Second, ReadTimeout: 2 * time.Second, MaxRetries: -1, DialerRetries: 1})
	defer client.Close()
	var output strings.Builder
	for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-pace {
		if err := client.Incr(ctx, name).Err(); err != nil {
			fmt.Fprintln(&output, err)
		}
	}
	return output.String()
}

// sentinelSystem is Ringmain or real Sentinels, as clients see it. Its first machine has the master and the first sentinel.
type sentinelSystem struct {
	name      string
	sentinels []string
	machine   []*redistest.Server // the master comes first
	network   *redistest.Network
	// survivor has the counters after the machine has failed.
	survivor *redistest.Server
	// stopSentinel frees the address of a real sentinel.
	stopSentinel func(i int)
}

func startRingmainAsSentinels(t *testing.T) *sentinelSystem {
	f := startSentinelFleet(t, fleetShape{cutsClients: true})
	s := &sentinelSystem{name: "Ringmain", machine: []*redistest.Server{f.members[0].Server}, network: &f.network, survivor: f.server}
	for _, m := range f.members {
		s.sentinels = append(s.sentinels, m.sentinel)
	}
	return s
}

func startRealSentinels(t *testing.T) *sentinelSystem {
	primary := redistest.Start(t, "repl-diskless-sync-delay", "0")
	list := sentineltest.Start(t, 3, nil)
	toPrimary, toSentinel := redistest.StartRelay(t, primary.Addr()), redistest.StartRelay(t, list[0].Addr())
	port := func(r *redistest.Relay) string { return strings.TrimPrefix(r.Addr(), "127.0.0.1:") }
	s := &sentinelSystem{name: "Sentinel", sentinels: []string{toSentinel.Addr(), list[1].Addr(), list[2].Addr()},
		machine: []*redistest.Server{primary, list[0]}, network: &redistest.Network{}, survivor: redistest.Start(t)}
	s.stopSentinel = func(i int) {
		if i == 0 {
			toSentinel.Close()
		}
		list[i].Kill()
	}
	s.network.Add(toPrimary, primary)
	s.network.Add(toSentinel, list[0])
	expect(t, "REPLICAOF", askOnce(s.survivor.Addr(), "REPLICAOF", "127.0.0.1", port(toPrimary)), "OK")
	eventually(t, "the replica is in sync", func() bool { return strings.Contains(askOnce(primary.Addr(), "INFO", "replication"), "state=online") })
	expect(t, "announce-port", askOnce(list[0].Addr(), "SENTINEL", "CONFIG", "SET", "announce-port", port(toSentinel)), "OK")
	for _, sentinel := range list {
		expect(t, "MONITOR", askOnce(sentinel.Addr(), "SENTINEL", "MONITOR", "mymaster", "127.0.0.1", port(toPrimary), "2"), "OK")
		expect(t, "SET", askOnce(sentinel.Addr(), "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "4000", "failover-timeout", "5000"), "OK")
	}
	for _, sentinel := range list {
		eventually(t, "the sentinel knows all others", func() bool {
			return strings.Contains(askOnce(sentinel.Addr(), "INFO", "sentinel"), "slaves=1,sentinels=3")
		})
	}
	return s
}

func (s *sentinelSystem) count(client string) int {
	n, _ := strconv.Atoi(askOnce(s.survivor.Addr(), "GET", client)) // 0 without the key
	return n
}

func (s *sentinelSystem) counts() map[string]int {
	counts := map[string]int{}
	for client := range sentinelClients {
		counts[client] = s.count(client)
	}
	return counts
}

// run runs a client until stop is called, or the test ends.
func (s *sentinelSystem) run(t *testing.T, client string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	var output string
	work.Go(func() { output = sentinelClients[client](ctx, client, s.sentinels) })
	stop = func() {
		cancel()
		work.Wait()
	}
	t.Cleanup(func() {
		stop()
		t.Logf("%s with %s:\n%s", client, s.name, output[max(0, len(output)-1000):])
	})
	return stop
}

// connect runs all clients until the end of the test, and returns when they count through the first machine. On a busy machine, one may
// have gone to another, and node-redis can hang while it connects, also to real sentinels. Such a client starts again.
func (s *sentinelSystem) connect(t *testing.T) {
	t.Helper()
	stops := map[string]func(){}
	for client := range sentinelClients {
		stops[client] = s.run(t, client)
	}
	for client := range sentinelClients {
		eventuallyWithin(t, 4*testTimeout, client+" uses the first machine of "+s.name, func() bool {
			before := s.count(client)
			counts := happens(testTimeout, func() bool { return s.count(client) > before })
			if counts && strings.Contains(askOnce(s.machine[0].Addr(), "CLIENT", "LIST"), " name="+client+" ") {
				return true
			}
			stops[client]()
			stops[client] = s.run(t, client)
			return false
		})
	}
}

// goOn returns the clients that count on after the failure, within a time.
func (s *sentinelSystem) goOn(before map[string]int, within time.Duration) (clients []string) {
	const enough = 5 // more than was under way
	happens(within, func() bool {
		clients = slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(client string) bool { return s.count(client) < before[client]+enough })
		return len(clients) == len(before)
	})
	return clients
}

// compareSentinelClients lets the first machine of both systems fail. Each client that goes on with Sentinel must do so with Ringmain.
func compareSentinelClients(t *testing.T, fail func(s *sentinelSystem)) {
	tier.All(t, "needs client libraries")
	tier.Long(t)
	tier.Linux(t)
	t.Parallel()
	reference, ours := startRealSentinels(t), startRingmainAsSentinels(t)
	counts := map[*sentinelSystem]map[string]int{reference: nil, ours: nil}
	for s := range counts {
		s.connect(t)
	}
	for s := range counts {
		fail(s)
		counts[s] = s.counts()
	}
	got := ours.goOn(counts[ours], 2*testTimeout)
	wanted := reference.goOn(counts[reference], testTimeout/2)
	if len(wanted) == 0 {
		wanted = reference.goOn(counts[reference], 4*testTimeout) // sentinels that are starved of processor time pause for 30 s
	}
	t.Logf("these go on with Sentinel: %v; with Ringmain: %v", wanted, got)
	if len(wanted) == 0 || slices.ContainsFunc(wanted, func(client string) bool { return !slices.Contains(got, client) }) {
		t.Error("some clients must go on with Sentinel, and all of these with Ringmain")
	}
}

func TestSentinelClientsGoOnWhenTheirProxyIsKilled(t *testing.T) {
	tier.Needs(t, tier.Turn, tier.Race)
	compareSentinelClients(t, func(s *sentinelSystem) {
		for _, process := range s.machine {
			process.Kill()
		}
	})
}

func TestSentinelClientsGoOnWhenTheirProxyIsFrozen(t *testing.T) {
	tier.Variant(t, "further faults")
	tier.Needs(t, tier.Turn, tier.Race)
	compareSentinelClients(t, func(s *sentinelSystem) {
		for _, process := range s.machine {
			succeed(t, process.Stop())
		}
	})
}

func TestSentinelClientsGoOnWhenTheirProxyIsCutOff(t *testing.T) {
	tier.Variant(t, "further faults")
	tier.Needs(t, tier.Turn, tier.Race)
	compareSentinelClients(t, func(s *sentinelSystem) { succeed(t, s.network.Isolate(s.machine...)) })
}

func TestSentinelClientsGoOnWhenTheirProxyIsStopped(t *testing.T) {
	tier.Variant(t, "further faults")
	tier.Needs(t, tier.Turn, tier.Race)
	compareSentinelClients(t, func(s *sentinelSystem) {
		for _, process := range s.machine {
			succeed(t, process.Terminate(testTimeout))
		}
	})
}

// The steps are those of "Keep the applications as they are" in docs/move-in.md.
func TestSentinelClientsComeToRingmainUnchanged(t *testing.T) {
	tier.All(t, "needs client libraries")
	tier.Long(t)
	tier.Needs(t, tier.Turn, tier.Race)
	t.Parallel()
	former := startRealSentinels(t)
	former.connect(t)
	f := startSentinelFleet(t, fleetShape{server: former.machine[0]})
	for i, address := range former.sentinels {
		former.stopSentinel(i)
		listener, err := redistest.NewRelayAt(address, f.members[i].sentinel)
		succeed(t, err)
		t.Cleanup(listener.Close)
		// If the next sentinel ended while rueidis is turning to it, rueidis would never ask any again.
		if clients := former.goOn(former.counts(), testTimeout); len(clients) < len(sentinelClients) {
			t.Fatalf("after sentinel %d was replaced, only these clients go on: %v", i, clients)
		}
	}
	for _, server := range []*redistest.Server{f.server, former.survivor} {
		askOnce(server.Addr(), "CLIENT", "KILL", "TYPE", "normal")
	}
	for client := range sentinelClients {
		eventually(t, client+" has left the server for a proxy", func() bool {
			hasClient := func(address string) bool {
				return strings.Contains(askOnce(address, "CLIENT", "LIST"), " name="+client+" ")
			}
			return !hasClient(f.server.Addr()) && slices.ContainsFunc(f.members, func(m *sentinelProxy) bool { return hasClient(m.Addr()) })
		})
		before := former.count(client)
		eventually(t, client+" counts on", func() bool { return former.count(client) > before })
	}
}

package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// sendInTurn sends commands in turn, with short pauses, until stop is called or the test ends. It ignores their replies.
func sendInTurn(t *testing.T, address string, commands ...[]any) (stop func()) {
	t.Helper()
	conn, err := redistest.Dial(address, 2*testTimeout)
	succeed(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		defer func() { _ = conn.Close() }()
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = conn.Do(commands[i%len(commands)]...)
			<-tick.C
		}
	})
	stop = func() {
		cancel()
		sender.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// freezeDuringReads freezes a server during each read of a key through a proxy, until the test ends. No read may fail.
func freezeDuringReads(t *testing.T, slow *redistest.Server, proxy, key string) {
	const stall = 400 * time.Millisecond
	client, err := redistest.Dial(proxy, 0)
	succeed(t, err)
	read := func() error {
		if err := client.SetDeadline(time.Now().Add(testTimeout)); err != nil {
			return err
		}
		if err := errors.Join(slow.Stop(), client.Send("GET", key), client.Flush()); err != nil {
			return err
		}
		<-time.After(stall)
		if err := slow.Continue(); err != nil {
			return err
		}
		_, err := client.Receive()
		<-time.After(stall / 2)
		return err
	}
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		defer client.Close()
		for t.Context().Err() == nil {
			if err := read(); err != nil {
				t.Error(err)
				return
			}
		}
	})
}

// expectNoFinding fails the test if there is a finding of a kind.
func (d *deployed) expectNoFinding(kind string) {
	d.t.Helper()
	if list := d.findings(); slices.ContainsFunc(list, func(f verdictFinding) bool { return f.Kind == kind }) {
		d.t.Errorf("the findings include %s: %+v", kind, list)
	}
}

// awaitMetric waits until the metrics have a line.
func (d *deployed) awaitMetric(line string) {
	d.t.Helper()
	d.await("the metrics have "+line, func() bool {
		_, metrics := d.http.get(d.t, "/metrics")
		return strings.Contains(metrics, "\n"+line+"\n")
	})
}

// awaitHeartbeats waits until each event loop has handled n more heartbeats.
func (d *deployed) awaitHeartbeats(n float64) {
	d.t.Helper()
	before := d.http.series(d.t)
	d.await("each loop has had its heartbeats", func() bool {
		for name, count := range d.http.series(d.t) {
			if strings.HasPrefix(name, "ringmain_loop_lag_seconds{") && count < before[name]+n {
				return false
			}
		}
		return true
	})
}

func TestSlowMachineIsNamedAsPrimaryThenAsReplicaUntilItIsReplaced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		s := startRedis(t, 3, noSyncDelay...)
		slow, fast, spare := s[0], s[1], s[2]
		p := start(t, durablePool, nodeWith(slow, fast))
		p.must("status", "--wait", "1m")
		used := p.proxies[len(p.proxies)-1] // in a fleet, the follower
		freezeDuringReads(t, slow, used.Addr(), "absent")

		f := used.advises("slow", "Replies of its primary "+slow.Addr())
		used.expectNoFinding("slow_replica")
		p.follows(f, nil)

		f = used.advises("slow_replica", "Replies wait for "+slow.Addr())
		used.expectNoFinding("slow")
		used.statusIs(3, "in sync, slow")
		used.awaitMetric(`ringmain_replica_slow{address="` + slow.Addr() + `",node="a",pool="main"} 1`)
		if strings.Contains(f.Action, "in the file") {
			p.write(nodeWith(spare, fast))
		}
		p.follows(f, spare)
		used.awaitEndOf("slow_replica")
	})
}

func TestProxyThatStandsStillNamesItselfAndNotItsServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2, noSyncDelay...)
	p := startSole(t, durablePool, nodeWith(s[0], s[1]))
	p.awaitCopies(1)
	sendInTurn(t, p.Addr(), []any{"GET", "absent"})
	const stall = 1700 * time.Millisecond // a heartbeat is late by at least 0.7 s
	for range 3 {
		p.awaitHeartbeats(2) // without any between them, two stalls count as one
		succeed(t, p.Stop())
		<-time.After(stall)
		succeed(t, p.Continue())
		p.await("the status names the proxy", func() bool {
			return slices.ContainsFunc(p.findings(), func(f verdictFinding) bool { return f.Kind == "stood_still" || f.Kind == "slow_proxy" })
		})
	}
	p.advises("slow_proxy", "CPU limit")
	p.awaitMetric("ringmain_proxy_slow 1")
	p.expectNoFinding("slow")
	p.expectNoFinding("slow_replica")
}

func TestSlowServerIsAFindingButBlockingCommandsAreNot(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3, "enable-debug-command", "local")
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	var keys []string // one on each server
	for i := range s {
		name, _ := execute(t, s[i], "KEYS", "plain*").([]any)
		keys = append(keys, fmt.Sprint(name[0]))
	}
	absent := "{" + keys[0] + "}absent"
	sendInTurn(t, p.Addr(), []any{"BLPOP", absent, "0.3"}, []any{"XREAD", "BLOCK", 300, "STREAMS", absent, "0"})
	sendInTurn(t, p.Addr(), []any{"SET", keys[0], keys[0]}, []any{"WAIT", 1, 300})
	sendInTurn(t, p.Addr(), []any{"GET", keys[1]})
	sendInTurn(t, p.Addr(), []any{"GET", keys[2]})
	stop := sendInTurn(t, s[2].Addr(), []any{"DEBUG", "SLEEP", "1"}) // ten times what the others take on a starved machine

	p.await("server c alone is slow", func() bool {
		return slices.ContainsFunc(p.findings(), func(f verdictFinding) bool { return f.Kind == "slow" && slices.Equal(f.Nodes, []string{"c"}) })
	})
	p.statusIs(3, "WARNING: Node c of pool main is slow", "up, slow")
	p.awaitMetric(`ringmain_server_slow{node="c",pool="main"} 1`)
	f := p.advises("slow", "ringmain drain")
	stop()
	p.statusIs(0, allIsWell)
	p.follows(f, nil)
	p.statusIs(0, "is drained")
	p.follows(p.advises("drained", ""), nil)
	p.statusIs(0, allIsWell)
	expectPlain(t, p.Addr(), s...)
}

package integration

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

// appendOnly has the options of servers that keep each write across a restart.
var appendOnly = []string{"appendonly", "yes", "appendfsync", "always"}

// startWithCounter starts a pool whose node has a write counter, and two appendOnly servers with further options.
func startWithCounter(t *testing.T, proxies proxyCount, options []string, settings ...string) *replicatedPool {
	t.Helper()
	p := newReplicated(t, []int{2}, slices.Concat(appendOnly, options)...).start(currentProgram(t), proxies, settings...)
	p.awaitCounting()
	return p
}

// allServers returns the servers of all nodes.
func (p *replicatedPool) allServers() (list []*nodeServer) {
	for _, n := range p.nodes {
		list = append(list, n.servers...)
	}
	return list
}

// counter returns the write counter on the server, or 0.
func (s *nodeServer) counter() int64 {
	s.t.Helper()
	text, _ := execute(s.t, s.Server, "GET", state.CounterKey).(string)
	counter, _ := strconv.ParseInt(text, 10, 64)
	return counter
}

// record returns the record in the server's marker, or an empty one.
func (s *nodeServer) record() *state.Replication {
	s.t.Helper()
	text, _ := execute(s.t, s.Server, "GET", state.MarkerKey).(string)
	marker, _ := state.ParseMarker(text)
	return cmp.Or(marker.Replication, &state.Replication{})
}

// trustsCounter reports whether the server's record lets the counter order the copies.
func (s *nodeServer) trustsCounter() bool { return s.record().Counting == state.CountOrders }

// reportsThat reports whether INFO has all the lines.
func (s *nodeServer) reportsThat(lines ...string) bool {
	s.t.Helper()
	info := execute(s.t, s.Server, "INFO").(string)
	return !slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(info, "\n"+line+"\r") })
}

// awaitCounting waits until all replicas are in sync, and each server has a valid counter. It also waits for the append-only files,
// which a full copy rewrites.
func (p *replicatedPool) awaitCounting() {
	p.t.Helper()
	p.awaitInSync()
	for _, s := range p.allServers() {
		p.await("the server at "+s.Addr()+" counts writes", func() bool {
			marker, _ := execute(p.t, s.Server, "GET", state.MarkerKey).(string)
			return strings.Contains(marker, api.ReplicaInSync) && s.trustsCounter() && s.counter() >= state.CounterBase &&
				s.reportsThat("aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0")
		})
	}
}

// expectNoCounter checks that no server has a key of the write counter.
func (p *replicatedPool) expectNoCounter() {
	p.t.Helper()
	for _, s := range p.allServers() {
		if n := execute(p.t, s.Server, "EXISTS", state.CounterKey, state.FormatKey); n != int64(0) {
			p.t.Fatalf("the server at %s has %d keys of the write counter", s.Addr(), n)
		}
	}
}

// appendOnlyFile returns the path of the file to which the server appends.
func (s *nodeServer) appendOnlyFile() string {
	s.t.Helper()
	files, err := filepath.Glob(filepath.Join(s.Dir(), "appendonlydir", "*.incr.aof"))
	if err != nil || len(files) != 1 {
		s.t.Fatalf("the server at %s appends to %q: %v", s.Addr(), files, err)
	}
	return files[0]
}

// markFile returns a function that cuts the stopped server's append-only file back to its present size, as a power cut can.
func (s *nodeServer) markFile() (truncate func()) {
	s.t.Helper()
	file := s.appendOnlyFile()
	info, err := os.Stat(file)
	succeed(s.t, err)
	return func() { succeed(s.t, os.Truncate(file, info.Size())) }
}

// crashServers kills all servers. They are frozen first, so that none outlives another.
func (p *replicatedPool) crashServers() {
	p.t.Helper()
	for _, s := range p.allServers() {
		succeed(p.t, s.Stop())
	}
	for _, s := range p.allServers() {
		s.crash()
	}
}

// stopServers shuts the servers down in the order of the file.
func (p *replicatedPool) stopServers() {
	p.t.Helper()
	for _, s := range p.allServers() {
		succeed(p.t, s.Terminate(testTimeout))
		s.relay.Down()
	}
}

// startServers starts all servers with their files.
func (p *replicatedPool) startServers() {
	p.t.Helper()
	for _, s := range p.allServers() {
		succeed(p.t, s.Restart())
		succeed(p.t, s.relay.Up())
	}
}

// expectCounterDecides acknowledges a write that only the replica's file keeps across a crash of all servers. The replica must lead then.
func (p *replicatedPool) expectCounterDecides() {
	p.t.Helper()
	p.awaitCounting()
	primary, replica := p.pair(p.nodes[0])
	p.set("last", "old")
	truncate := primary.markFile()
	p.set("last", "new")
	p.crashServers()
	truncate()
	p.startServers()
	p.expectValue("last", "new")
	p.expectPrimary(p.nodes[0], replica)
}

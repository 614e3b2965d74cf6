package integration

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

var lossyAdvice = regexp.MustCompile(`(?i).*(--force|give (them )?up|accept (lost|old)).*`)

// givesNothingUp fails if a command or the log has advice that loses data.
func (p *managedPool) givesNothingUp() {
	p.t.Helper()
	status, _ := p.runWithin(testTimeout, "status") // its exit status says that something is wrong
	servers, _ := p.runWithin(testTimeout, "servers", "main")
	if line := lossyAdvice.FindString(status + servers + p.Log()); line != "" {
		p.t.Fatal("this advice loses data:", line)
	}
}

// keepsAdvising checks that a finding stays, without advice that loses data, until a dead server would have got such advice.
func (p *managedPool) keepsAdvising(kind, text string) {
	p.t.Helper()
	p.advises(kind, text)
	began := time.Now()
	p.await("the time for a dead server has passed", func() bool { return time.Since(began) > state.LastingSilence+2*time.Second })
	p.advises(kind, text)
	p.givesNothingUp()
}

// withAndWithoutReplica runs a test for a node with keys that has one server, and for one that has two.
func withAndWithoutReplica(t *testing.T, options []string, test func(t *testing.T, p *managedPool, s []*redistest.Server)) {
	for name, size := range map[string]int{"alone": 1, "with a replica": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, size, slices.Concat(noSyncDelay, options)...)
			p := startSole(t, durablePool, nodeWith(s[0], s[1:]...),
				"timeouts: {request: 3s, connect: 3s, slow: 3s}\n    health: {interval: 100ms, timeout: 2s}")
			storePlain(t, p.Addr())
			p.awaitCopies(size - 1)
			test(t, p, s)
		})
	}
}

func TestServerThatComesBackAndLoadsIsAwaitedWithItsProgress(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	slowLoads := []string{"enable-debug-command", "local", "loading-process-events-interval-bytes", "1024"}
	withAndWithoutReplica(t, slowLoads, func(t *testing.T, p *managedPool, s []*redistest.Server) {
		for _, replica := range s[1:] {
			replica.Kill()
			p.advises("one_copy", "")
		}
		execute(t, s[0], "DEBUG", "POPULATE", 100_000)
		execute(t, s[0], "CONFIG", "SET", "key-load-delay", "1000")
		conn, err := s[0].Dial()
		succeed(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		succeed(t, s[0].Stop())
		p.advises("down", "does not answer")
		succeed(t, conn.Send("DEBUG", "RELOAD"))
		succeed(t, conn.Flush())
		succeed(t, s[0].Continue())
		p.advises("down", "is loading its data")
		for _, replica := range s[1:] { // it lacks writes
			succeed(t, replica.Restart())
		}
		p.keepsAdvising("down", " %)")
		expectEqual(t, "the advice", strings.Contains(p.advises("down", "is loading its data").Action, "Wait, and do not restart it"), true)
		p.write(nodesAt(redistest.Start(t)))
		p.refuses("although its server at "+s[0].Addr()+" is loading its data", "reload")

		lastSeen := time.Now()
		s[0].Kill()
		p.advises("down", map[int]string{1: "give up its keys", 2: "--force"}[len(s)])
		expectEqual(t, "the silence has lasted", time.Since(lastSeen) >= state.LastingSilence, true)
	})
}

func TestServerThatRefusesTheLoginIsNotGivenUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withAndWithoutReplica(t, nil, func(t *testing.T, p *managedPool, s []*redistest.Server) {
		p.Kill()
		conn, err := s[0].Dial()
		succeed(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = conn.Do("CONFIG", "SET", "requirepass", "other")
		succeed(t, err)
		succeed(t, p.Restart())
		p.keepsAdvising("down", "refuses the proxy's login")
		p.advises("down", "the pool's `auth`")
		_, err = conn.Do("CONFIG", "SET", "requirepass", "")
		succeed(t, err)
		p.awaitServing()
		expectEqual(t, "the keys", countPlain(t, p.Addr()), plainKeys)
	})
}

func TestServerWhoseTLSDoesNotFitIsNotGivenUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	own, other := newTestCerts(t), newTestCerts(t)
	with := func(ca, client *testCerts) string {
		return fmt.Sprintf("tls: {ca_file: '%s', cert_file: '%s', key_file: '%s'}", ca.ca, client.cert, client.key)
	}
	for name, c := range map[string]struct {
		setting    string
		isPlain    bool
		hasReplica bool
	}{
		"its certificate":        {setting: with(other, own), hasReplica: true},
		"the proxy's":            {setting: with(own, other)},
		"only the server has it": {setting: "min_copies: 1"},
		"only the proxy has it":  {setting: with(own, own), isPlain: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.StartTLS(t, own.files())
			node := "a " + server.Addr() + " 1"
			if c.isPlain {
				node = nodeAt("a", server.Server, 1)
			}
			if c.hasReplica {
				node += " " + redistest.StartTLS(t, other.files(), "tls-auth-clients", "no").Addr()
			}
			p := &managedPool{t: t}
			p.deployed = deployWith(t, currentProgram(t), soleProxy, []string{node}, durablePool, c.setting,
				"timeouts: {request: 3s, connect: 3s, slow: 3s}\n    health: {interval: 100ms, timeout: 2s}")
			p.keepsAdvising("down", "the pool's `tls`")
		})
	}
}

package integration

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// managedPool is a pool whose operator changes its layout.
type managedPool struct {
	*deployed // the first of the proxies
	t         *testing.T
	proxies   []*deployed
	mode      string // cachePool or durablePool
}

// patientPause lets a switch succeed on a busy machine.
const patientPause = "max_pause: 3s"

func soleProxy(c *config.Config) { c.Topology.SoleProxy = true }

// startSole starts one proxy. settings are further lines for the pool.
func startSole(t *testing.T, mode string, nodes []string, settings ...string) *managedPool {
	t.Helper()
	return startManaged(t, mode, []option{soleProxy}, nodes, settings)
}

// startManagedFleet starts three members and a follower.
func startManagedFleet(t *testing.T, mode string, nodes []string, settings ...string) *managedPool {
	t.Helper()
	raft := newRaftMembers(t, 3)
	return startManaged(t, mode, []option{raft.inFleet, raft.inFleet, raft.inFleet, inFleet(nil)}, nodes, settings)
}

func startManaged(t *testing.T, mode string, roles []option, nodes, settings []string) *managedPool {
	t.Helper()
	return startManagedWith(t, currentProgram(t), mode, roles, nodes, settings)
}

// startManagedWith is startManaged for any release's program.
func startManagedWith(t *testing.T, program, mode string, roles []option, nodes, settings []string) *managedPool {
	t.Helper()
	p := &managedPool{t: t, mode: mode}
	for _, role := range roles {
		p.proxies = append(p.proxies, deployWith(t, program, role, nodes, p.lines(settings)...))
	}
	p.deployed = p.proxies[0]
	p.awaitServing()
	return p
}

func (p *managedPool) lines(settings []string) []string {
	if !slices.ContainsFunc(settings, func(line string) bool { return strings.HasPrefix(line, "moves:") }) {
		settings = append(slices.Clip(settings), "moves: {"+patientPause+"}")
	}
	return append([]string{p.mode}, settings...)
}

// awaitServing waits until all proxies can read all keys. Unlike serves, it writes none.
func (p *managedPool) awaitServing() {
	p.t.Helper()
	for _, d := range p.proxies {
		d.await("the proxy serves all keys", func() bool { _, err := d.Do("DBSIZE"); return err == nil })
	}
}

func (p *managedPool) addresses() (list []string) {
	for _, d := range p.proxies {
		list = append(list, d.Addr())
	}
	return list
}

// write changes the files of all proxies.
func (p *managedPool) write(nodes []string, settings ...string) {
	p.t.Helper()
	tier.Needs(p.t, tier.Race)
	for _, d := range p.proxies {
		d.settings = p.lines(settings)
		d.edit(nodes)
	}
}

// change changes all files, and reloads them, beginning with the follower. The last reload waits for the move, and change returns
// its output.
func (p *managedPool) change(nodes []string, settings ...string) (out string) {
	p.t.Helper()
	p.write(nodes, settings...)
	for _, d := range slices.Backward(p.proxies) {
		out = d.prints("reloaded", "reload")
	}
	return out
}

// prints runs a command that must succeed and print a text. It returns the output.
func (o *operator) prints(text string, args ...string) string {
	o.t.Helper()
	out, err := o.runWithin(6*testTimeout, args...)
	if err != nil || !strings.Contains(out, text) {
		o.t.Fatalf("ringmain %v: %v, want %q in:\n%s", args, err, text, out)
	}
	return out
}

// refuses runs a command that must fail with a text.
func (o *operator) refuses(text string, args ...string) {
	o.t.Helper()
	if out, err := o.runWithin(6*testTimeout, args...); err == nil || !strings.Contains(out, text) {
		o.t.Fatalf("ringmain %v: %v, want a failure with %q in:\n%s", args, err, text, out)
	}
}

// awaitMove waits until the status of the pool's move meets a condition.
func (p *managedPool) awaitMove(what string, condition func(*move.Status) bool) {
	p.t.Helper()
	tier.Needs(p.t, tier.Race)
	p.await(what, func() bool { s := p.http.poolState(p.t).Move; return s != nil && condition(s) })
}

// beginMove changes the file of a sole proxy, and returns when some keys are copied. The rate is so low that the move takes minutes.
func (p *managedPool) beginMove(nodes []string, settings ...string) {
	p.t.Helper()
	p.write(nodes, append(settings, "moves: {rate: 20, "+patientPause+"}")...)
	p.hangUp()
	p.awaitMove("keys are being copied", func(s *move.Status) bool { return s.Phase == move.Copying && s.Copied > 0 })
}

// finishMove ends the limit of the rate, and waits until the move has succeeded.
func (p *managedPool) finishMove() {
	p.t.Helper()
	p.prints("done, copied", "move", "main", "--rate", "0", "--wait")
}

// nodeAt returns a node for deploy.
func nodeAt(name string, s addresser, weight int) string {
	return fmt.Sprint(name, " ", s.Addr(), " ", weight)
}

// inBothModes runs a test with a cache and with a durable pool.
func inBothModes(t *testing.T, test func(t *testing.T, mode string)) {
	for name, mode := range map[string]string{"fail": durablePool, "reroute": cachePool} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

// plainKeys is the number of keys that storePlain writes.
const plainKeys = 3000

// storePlain writes strings whose values are their names.
func storePlain(t *testing.T, addr string) {
	t.Helper()
	args := []string{"MSET"}
	for i := range plainKeys {
		args = append(args, fmt.Sprint("plain", i), fmt.Sprint("plain", i))
	}
	w := dial(t, addr)
	defer w.Close()
	expect(t, "MSET", w.do(args...), "+OK\r\n")
}

// countPlain returns how many keys of storePlain have their values.
func countPlain(t *testing.T, addr string) int {
	t.Helper()
	args := []string{"MGET"}
	for i := range plainKeys {
		args = append(args, fmt.Sprint("plain", i))
	}
	w := dial(t, addr)
	defer w.Close()
	reply := w.do(args...)
	if reply[0] != '*' {
		t.Fatalf("MGET: %s", reply)
	}
	return strings.Count(reply, "plain")
}

// expectPlain checks that clients find all keys of storePlain, and that the given servers store each one once, and nothing else.
func expectPlain(t *testing.T, addr string, list ...*redistest.Server) {
	t.Helper()
	if found, stored := countPlain(t, addr), len(keysOnServers(t, list, 0)); found != plainKeys || stored != plainKeys {
		t.Fatalf("clients find %d keys, and the servers store %d, want %d", found, stored, plainKeys)
	}
}

func expectNoKeys(t *testing.T, list ...*redistest.Server) {
	t.Helper()
	if keys := keysOnServers(t, list, 0); len(keys) > 0 {
		t.Fatalf("%d keys are left behind, such as %s", len(keys), keys[0])
	}
}

// execute sends a command that must succeed. INFO and ROLE are asked again if their connection is closed, because tests watch with them
// how Ringmain attaches a replica, which closes all connections to it.
func execute(t *testing.T, s *redistest.Server, args ...any) any {
	t.Helper()
	reply, err := s.Do(args...)
	isClosed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	if isClosed && (args[0] == "INFO" || args[0] == "ROLE") {
		reply, err = s.Do(args...)
	}
	succeed(t, err)
	return reply
}

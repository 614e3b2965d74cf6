//go:build linux

package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// runProgram makes the next start of each proxy run a program.
func (p *replicatedPool) runProgram(program string) {
	p.t.Helper()
	for _, d := range p.proxies {
		succeed(p.t, os.Remove(d.program))
		succeed(p.t, os.Symlink(program, d.program))
	}
}

// A rollback of the program and its file is the worst case: the file names only the former primary, which still has its old data.
func TestRelease030ServesANodeOnlyAfterItsReplicasAreRemoved(t *testing.T) {
	tier.Long(t)
	released := buildRelease(t, release030)
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, "on_node_down: fail")
		n := p.nodes[0]
		out, err := exec.Command(released, "check", "--config", p.file).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "replicas") {
			t.Errorf("0.3.0 checks a file with replicas: %v: %s", err, out)
		}
		former, heir := p.failOverPast(n)
		p.killProxies()
		succeed(t, former.relay.Up())
		p.runProgram(released)
		for _, s := range []*nodeServer{former, heir} {
			p.write([]string{nodeAt("a", s, 1)}, "on_node_down: fail")
			logged := len(p.wholeLog())
			p.startProxies()
			if proxies == oneProxy { // a fleet finds no coordinator, which it does not log
				p.await("0.3.0 refuses the server", func() bool { return strings.Contains(p.wholeLog()[logged:], "has another record") })
			}
			p.expectUnserved("k")
			p.killProxies()
		}

		p.runProgram(currentProgram(t))
		p.write(linesOf(n))
		p.startProxies()
		p.expectValue("k", "new")
		p.expectPrimary(n, heir)
		p.reloadNodes(&replicatedNode{name: "a", servers: []*nodeServer{heir}})
		for _, d := range p.proxies {
			d.replaceBy(released)
			p.expectValue("k", "new")
		}
	})
}

// wholeLog returns all that the first proxy has logged, over all its starts.
func (p *replicatedPool) wholeLog() string {
	p.t.Helper()
	log, err := os.ReadFile(filepath.Join(p.Dir(), "output.log"))
	succeed(p.t, err)
	return string(log)
}

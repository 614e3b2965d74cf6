package integration

import (
	"fmt"
	"os"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/tier"
)

// forceInBackground begins ringmain reload --force. The result waits for its end.
func (p *managedPool) forceInBackground() (wait func()) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = p.runWithin(6*testTimeout, "reload", "--force") // its move does not succeed
	}()
	return func() { <-ended }
}

func TestAConfirmationEndsWithItsChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		s := startRedis(t, 2)
		p := start(t, durablePool, nodesAt(s[0]))
		execute(t, p.Server, "EVAL", undeclaredScript, 1, "queue")
		for round := range 2 {
			p.reloadUnasked(nodesAt(s...))
			p.expects(confirmation)
			p.lists(nodesAt(s[0]))
			p.prints(parted, "reload", "--force")
			p.uses(nodesAt(s...))
			p.change(nodesAt(s[0]))
			p.uses(nodesAt(s[0]))
			if round == 0 {
				p.killAndRestart()
				p.awaitServing()
			}
		}
		p.reloadUnasked(nodesAt(s...))
		p.expects(confirmation)
	})
}

func TestAConfirmationEndsIfItsChangeIsGivenUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, giveUp := range map[string]func(p *managedPool, earlier []string){
		"cancel": func(p *managedPool, _ []string) { p.must("move", "main", "--cancel") },
		"reload": func(p *managedPool, earlier []string) { p.change(earlier) },
		"restart": func(p *managedPool, earlier []string) {
			p.Kill()
			p.write(earlier)
			succeed(p.t, p.Restart())
			p.awaitMove("the copies are deleted", func(s *move.Status) bool { return !s.Active() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2)
			p := startSole(t, durablePool, nodesAt(s[0]))
			storePlain(t, p.Addr())
			execute(t, p.Server, "EVAL", undeclaredScript, 1, "queue")
			saveByHand(t, s[1])
			p.write(nodesAt(s...))
			p.refuses(parted, "reload")
			wait := p.forceInBackground()
			p.awaitNote(switchWaits)
			giveUp(p, nodesAt(s[0]))
			wait()
			execute(t, s[1], "CONFIG", "SET", "save", "")
			p.write(nodesAt(s...))
			p.refuses(parted, "reload")
		})
	}
}

func TestAFileThatWasAcceptedOnceDoesNotStartAfterALaterRefusal(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	route := func(prefix string) {
		p.write(nodesAt(s[0]))
		text, err := os.ReadFile(p.file)
		succeed(t, err)
		text = fmt.Appendf(text, "  other: {nodes: ['%s']}\nroutes: [{pool: main}, {prefix: %s, pool: other}]\n", s[1].Addr(), prefix)
		succeed(t, os.WriteFile(p.file, text, 0o600))
	}
	execute(t, p.Server, "SET", "late", "value")
	route("late")
	p.prints("1 key will be missing", "reload", "--force")
	route("unused")
	p.must("reload", "--force")
	route("late")
	p.refuses("1 key will be missing", "reload")
	succeed(t, p.Terminate(testTimeout))
	p.refuses("a reload of this file was refused", "serve")

	route("unused")
	succeed(t, p.Restart())
	p.awaitServing()
	route("late")
	p.must("reload", "--force")
	p.restart()
}

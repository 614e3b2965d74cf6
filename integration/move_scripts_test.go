package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const limiterScript = "return redis.call('INCR', KEYS[1])"

// expectScriptWorks calls limiterScript by its digest, on keys of all servers.
func expectScriptWorks(t *testing.T, addr, digest string) {
	t.Helper()
	w := dial(t, addr)
	for i := range 30 {
		if got := w.do("EVALSHA", digest, "1", fmt.Sprint("user", i)); got[0] != ':' {
			t.Fatalf("EVALSHA: %q", got)
		}
	}
}

// awaitScript waits until a server has a script.
func awaitScript(t *testing.T, s *redistest.Server, digest string) {
	t.Helper()
	eventually(t, "the server has the script", func() bool { return fmt.Sprint(execute(t, s, "SCRIPT", "EXISTS", digest)) == "[1]" })
}

func TestLoadedScriptsWorkOnANewServerAfterTheProxyRestarts(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		list := startRedis(t, 2)
		p := startSole(t, mode, nodesAt(list[0]))
		digest := digestOf(t, p.Addr(), limiterScript)
		w := dial(t, p.Addr())
		w.do("FLUSHALL")                                                              // with a script of Ringmain
		w.do("EVAL", "return redis.call('GET', KEYS[1] .. ARGV[1])", "1", "{k}", "x") // with a guard
		p.prints("", "check", "--servers")                                            // with another script of Ringmain
		p.write(nodesAt(list...))
		if out := p.prints("", "plan") + p.change(nodesAt(list...)); strings.Contains(out, "NOSCRIPT") {
			t.Errorf("the proxy has all scripts, but says:\n%s", out)
		}
		awaitScript(t, list[1], digest)
		p.restart()
		expectScriptWorks(t, p.Addr(), digest)
	})
}

func TestAServerThatReturnsToAPlainPoolGetsTheScriptsAgain(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	p := deployWith(t, currentProgram(t), soleProxy, nodesAt(list[0]), "managed: false")
	p.serves()
	digest := digestOf(t, p.Addr(), limiterScript)
	for range 2 {
		p.edit(nodesAt(list...))
		p.prints("reloaded", "reload", "--force")
		awaitScript(t, list[1], digest)
		p.edit(nodesAt(list[0]))
		p.prints("reloaded", "reload", "--force")
		execute(t, list[1], "SCRIPT", "FLUSH") // as in a restart
	}
}

func TestScriptsOfOneProxyWorkOnANewServerThroughAnother(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 2)
	p := startManagedFleet(t, durablePool, nodesAt(list[0]))
	digest := digestOf(t, p.proxies[3].Addr(), limiterScript)
	p.change(nodesAt(list...))
	awaitScript(t, list[1], digest)
	expectScriptWorks(t, p.proxies[1].Addr(), digest)
}

func TestPlanAndReloadWarnOfScriptsThatNewServersWillLack(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	for name, mode := range map[string]string{"managed": durablePool, "plain": "managed: false"} {
		t.Run(name, func(t *testing.T) {
			list := startRedis(t, 3)
			execute(t, list[0], "SCRIPT", "LOAD", limiterScript) // as through an earlier process
			p := deployWith(t, currentProgram(t), soleProxy, nodesAt(list[0]), mode)
			p.serves()
			p.edit(nodesAt(list[:2]...))
			p.prints("1 script that this proxy has not seen, so EVALSHA can return NOSCRIPT", "plan")
			p.prints("repeat its SCRIPT LOAD", "reload", "--force")
			digest := digestOf(t, p.Addr(), limiterScript)
			p.edit(nodesAt(list...))
			if out := p.prints("reloaded", "reload", "--force"); strings.Contains(out, "NOSCRIPT") {
				t.Errorf("the script was loaded again, but reload says:\n%s", out)
			}
			expectScriptWorks(t, p.Addr(), digest)
		})
	}
}

func TestValkeyShowsTheTextOfAScriptThatANewServerLacks(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Setenv(redistest.Variable, "valkey-8")
	list := startRedis(t, 2)
	digest := execute(t, list[0], "SCRIPT", "LOAD", limiterScript).(string)
	queued := execute(t, list[0], "SCRIPT", "LOAD", limiterScript+" + 100").(string)
	p := startSole(t, durablePool, nodesAt(list[0]))
	p.change(nodesAt(list...))
	expectScriptWorks(t, p.Addr(), digest)
	w := dial(t, p.Addr())
	w.do("MULTI")
	w.do("EVALSHA", queued, "1", keysOnServers(t, list[1:], 0)[0])
	expect(t, "EXEC", w.do("EXEC"), "*1\r\n:102\r\n")
	w.do("SCRIPT", "FLUSH")
	if got := w.do("EVALSHA", digest, "1", "user"); !strings.HasPrefix(got, "-NOSCRIPT ") {
		t.Errorf("after SCRIPT FLUSH: %q", got)
	}
}

func TestValkeyIsNotAskedAgainForScriptsThatItCannotSupply(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Setenv(redistest.Variable, "valkey-8")
	for name, c := range map[string]struct{ rule, script, counts string }{
		"forbidden": {"-script|show", limiterScript, "rejected_calls=1,"},
		"too large": {"+script|show", limiterScript + strings.Repeat(" ", 1<<20), ":calls=1,"},
	} {
		t.Run(name, func(t *testing.T) {
			server := redistest.Start(t)
			digest := execute(t, server, "SCRIPT", "LOAD", c.script).(string)
			execute(t, server, "ACL", "SETUSER", "default", c.rule)
			expectScriptWorks(t, start(t, servers(server)).Addr(), digest)
			_, stats, _ := strings.Cut(execute(t, server, "INFO", "commandstats").(string), "cmdstat_script|show")
			if stats, _, _ = strings.Cut(stats, "\r"); !strings.Contains(stats, c.counts) {
				t.Errorf("SCRIPT SHOW%s", stats)
			}
		})
	}
}

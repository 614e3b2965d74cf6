//go:build linux

package integration

import (
	"fmt"
	"strings"
	"testing"
)

// refusesToStart checks that both serve and check --servers fail with the variables of a stopped proxy, and print all of these texts.
func (p *envProxy) refusesToStart(texts ...string) {
	p.t.Helper()
	for _, command := range [][]string{{"check", "--servers"}, {"serve"}} {
		out, err := p.command(command...)
		for _, text := range texts {
			if err == nil || !strings.Contains(out, text) {
				p.t.Fatalf("%s ends with %v, and must fail with %q:\n%s", command, err, text, out)
			}
		}
	}
}

func TestStartRefusesAListThatHidesKeysUntilThatIsAccepted(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 4)
	three, four := urlsOf(list[:3]...), urlsOf(list...)
	p := startEnvSidecar(t, three)
	writeKeys(t, dial(t, p.Addr()), "k")
	succeed(t, p.Terminate(testTimeout))

	list[3].Kill() // a new server that is not up yet hides keys, too
	p.variables["RINGMAIN_NODES"] = four
	p.refusesToStart("belong elsewhere", "may be the only copies", "RINGMAIN_ACCEPT=other_lists", "review them with ringmain clean main --leftovers")
	succeed(t, list[3].Restart())
	p.variables["RINGMAIN_NODES"] = three
	succeed(t, p.Restart())
	if n := readableKeys(dial(t, p.Addr()), "k"); n != leftoverKeys {
		t.Fatalf("the earlier list finds %d keys", n)
	}

	p.variables["RINGMAIN_ACCEPT"] = "other_lists"
	p.restartWith(four)
	second := startEnvSidecar(t, four) // it needs no acceptance while the first runs
	second.awaitText("status", "will stop the next cold start")
	succeed(t, p.Terminate(testTimeout))
	second.awaitText("clean main --leftovers", "add --yes")
	second.awaitText("clean main --leftovers --yes", "deleted")
	second.awaitText("status", allIsWell)
	writeKeys(t, dial(t, second.Addr()), "k")
	second.Kill()
	list[0].Kill()
	succeed(t, second.Restart())
}

func TestStartRefusesToHideKeysInADatabaseThatOnlyClientsName(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 4)
	p := startEnvSidecar(t, urlsOf(list[:3]...))
	w := dial(t, p.Addr())
	expect(t, "SELECT", w.do("SELECT", "1"), "+OK\r\n")
	for i := range 5 {
		writeKeys(t, w, fmt.Sprint("k", i, ":"))
	}
	other := dial(t, list[0].Addr())
	expect(t, "SELECT", other.do("SELECT", "5"), "+OK\r\n")
	writeKeys(t, other, "of another program")
	p.restartWith(urlsOf(list[:3]...))
	succeed(t, p.Terminate(testTimeout))
	p.variables["RINGMAIN_NODES"] = urlsOf(list...)
	p.refusesToStart("belong elsewhere")
}

func TestReloadThatHidesKeysNeedsForceOnlyOnTheFirstProxy(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	before, after := nodes(servers(list[:2]...)), nodes(servers(list...))
	first, second := startUpgradable(t, plainPool(servers(list[:2]...)...)), startUpgradable(t, plainPool(servers(list[:2]...)...))
	awaitBadges(t, list[:2], 2)
	w := dial(t, first.Addr())
	writeKeys(t, w, "k")
	fails := func(text string, args ...string) {
		t.Helper()
		if err := first.operate(t, args...); err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want %q", err, text)
		}
	}
	first.change(t, before, after)
	second.change(t, before, after)
	fails("run ringmain reload --force", "reload")
	if n := readableKeys(w, "k"); n != leftoverKeys {
		t.Fatalf("after the refusal, %d keys are readable", n)
	}
	succeed(t, first.operate(t, "reload", "--force"))
	if first.count(t, "Their leftovers will stop the next cold start") == 0 {
		t.Error("the reload does not tell of the next start")
	}
	fails("leftovers, which will stop the next cold start", "status")
	succeed(t, second.operate(t, "reload"))
	eventually(t, "clean is accepted", func() bool { return first.operate(t, "clean", "main", "--leftovers", "--yes") == nil })
	eventually(t, "all is well", func() bool { return first.operate(t, "status") == nil })
}

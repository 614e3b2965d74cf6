package integration

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestApplicationsShareAQuorumOnlyWithPoolsOfOtherNames(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	firsts, seconds := startRedis(t, 3), startRedis(t, 3)
	first := startCacheSidecars(t, urlsOf(firsts...))[0]
	_, err := first.Do("SET", "key", "first")
	succeed(t, err)
	variables := maps.Clone(first.variables)
	variables["RINGMAIN_NODES"] = urlsOf(seconds...)
	second := startEnvProxy(t, variables)
	isRefused := func() {
		t.Helper()
		second.awaitText("status", "CRITICAL: This proxy does not serve pool main. A cache named main already runs", "RINGMAIN_POOL")
		if got, err := second.Do("GET", "key"); err == nil {
			t.Fatalf("the second application reads %v", got)
		}
	}
	isRefused()
	if out, err := second.command("check", "--servers"); err == nil || !strings.Contains(out, "RINGMAIN_POOL") {
		t.Errorf("check ends with %v:\n%s", err, out)
	}
	for _, s := range seconds { // the first's servers refuse this login, so only its members show that the plan lives
		mustDo(t, s, "ACL", "SETUSER", "second", "on", ">secret", "~*", "&*", "+@all")
	}
	second.variables["RINGMAIN_ALLOW_OPEN"] = "true"
	second.restartWith(strings.ReplaceAll(urlsOf(seconds...), "//", "//second:secret@"))
	isRefused()

	second.variables["RINGMAIN_POOL"] = "shop"
	second.restartWith(urlsOf(seconds...))
	second.awaitText("status", allIsWell)
	if out, err := second.command("check", "--servers"); err != nil {
		t.Errorf("check ends with %v:\n%s", err, out)
	}
	_, err = second.Do("SET", "key", "second")
	succeed(t, err)
	for want, p := range map[string]*envProxy{"first": first, "second": second} {
		if got, err := p.Do("GET", "key"); fmt.Sprint(got) != want {
			t.Errorf("the %s application reads %v, %v", want, got, err)
		}
	}
}

func TestSidecarsReplaceAllLivingServersIfThatIsAccepted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	next := startRedis(t, 3)
	sidecars := startCacheSidecars(t, urlsOf(startRedis(t, 3)...))
	storePlainThrough(t, sidecars[0])
	for _, p := range sidecars {
		p.variables["RINGMAIN_ACCEPT"] = "other_lists"
		p.restartWith(urlsOf(next...))
	}
	for _, p := range sidecars {
		p.awaitServers(next...)
	}
	expectPlainThrough(t, sidecars...)
}

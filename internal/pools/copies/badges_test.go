package copies

import (
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/follow"
)

// parsed returns the configuration with this text.
func parsed(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// A server that is down must not keep this proxy from showing its badge forever.
func TestProxyWaitsOnlyForSomeTimeForTheBadgesOfOthers(t *testing.T) {
	cfg := parsed(t, "pools: {main: {nodes: [{name: a, address: '127.0.0.1:1'}, {name: b, address: '127.0.0.1:2'}]}}\n")
	b := newBadges(time.Now)
	b.heard[badgeServer{"main", "a", "127.0.0.1:1"}] = follow.Server{Name: "a"}
	if b.begin(cfg, false); b.suffix() != "" {
		t.Errorf("the badge is %q before server b has answered", b.suffix())
	}
	b.begin(cfg, true)
	if want := (follow.Badge{Placement: follow.PlacementOf(cfg), Since: b.started.UnixMilli()}).String(); b.suffix() != want {
		t.Errorf("the badge is %q, want %q", b.suffix(), want)
	}
}

// On a server of a pool that reroutes, a connection with a badge would look like that of another proxy.
func TestNoBadgesOnServersThatReroute(t *testing.T) {
	const reroutes = ", on_node_down: reroute"
	text := func(settings string) string {
		return "topology: {sole_proxy: true}\nroutes: [{pool: a}, {prefix: 'b:', pool: b}]\npools:\n  a: {nodes: ['127.0.0.1:1', '127.0.0.1:2']" + settings + "}\n  b: {nodes: ['127.0.0.1:3']}\n"
	}
	plain, rerouting := parsed(t, text("")), parsed(t, text(reroutes))
	for _, c := range []struct {
		name string
		got  []badgeServer
		want int
	}{
		{"no pool reroutes", badgeServers(plain, plain), 3},
		{"pool a reroutes", badgeServers(rerouting, rerouting), 1},
		{"pool a will reroute", badgeServers(rerouting, plain), 1},
		{"pool a will no longer reroute", badgeServers(plain, rerouting), 1},
	} {
		if len(c.got) != c.want {
			t.Errorf("%s: badges are on %v, want %d servers", c.name, c.got, c.want)
		}
	}
}

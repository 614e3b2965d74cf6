package pools

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/topology/layout"
	"ringmain/router"
)

func TestSearchesOfAllProxiesTogetherLoadAServerLittle(t *testing.T) {
	const period, window = 24 * time.Hour, time.Minute
	random := rand.New(rand.NewPCG(1, 2))
	for _, proxies := range []int{2, 30, 1000} {
		size := proxies * 2 * 350 // a connection for commands, and one for health checks
		searches := make([]int, period/window)
		for range proxies { // which all start at once
			var s dissenterSearch
			for s.due < period {
				s.searched(census{searchers: proxies, hasOwn: true}, size, nil, s.due, random.Float64())
				if s.due < period {
					searches[s.due/window]++
				}
			}
		}
		total := 0
		for _, n := range searches {
			total += n
		}
		perSecond := float64(total) / period.Seconds()
		if perSecond > 1 || perSecond*float64(size) > peers.BytesPerSecond || slices.Max(searches) > 90 {
			t.Errorf("%d proxies: %.2f searches and %.0f bytes a second, and up to %d searches a minute",
				proxies, perSecond, perSecond*float64(size), slices.Max(searches))
		}
	}
	if pause := searchPause(peers.Pause(2, 1400), 0.999); pause > 30*time.Second {
		t.Errorf("two proxies search only every %v", pause)
	}
}

// replyError is an error reply of a server.
type replyError string

func (e replyError) Error() string { return string(e) }
func (replyError) RedisError()     {}

func TestSearchesEndOrSlowDownIfAServerDoesNotTell(t *testing.T) {
	for _, err := range []error{replyError("NOPERM no"), nil} { // nil: the connections have no names
		var s dissenterSearch
		if s.searched(census{}, 0, err, 0, 0); !s.stopped {
			t.Errorf("after the error %v, the searches go on", err)
		}
	}
	var s dissenterSearch
	for range 20 {
		s.searched(census{}, 0, errors.New("timeout"), 0, 0.5)
	}
	if s.stopped || s.due != maxFailedPause {
		t.Errorf("after many timeouts: %+v", s)
	}
}

func TestDissenterCountsOnceItIsSeenTwice(t *testing.T) {
	seen := census{searchers: 2, hasOwn: true, dissenters: []dissenter{{ID: "7", Name: "ringmain-0b"}}}
	var s dissenterSearch
	check := func(when string, want int) {
		t.Helper()
		if len(s.lasting) != want {
			t.Fatalf("%s: %+v", when, s)
		}
	}
	s.searched(seen, 0, nil, 0, 0.5)
	check("after one search", 0)
	s.rechecked(census{}, replyError("ERR syntax error"), s.recheck, 0.5)
	s.searched(seen, 0, nil, s.due, 0.5)
	check("after two searches on a server without CLIENT LIST ID", 1)
	now := s.recheck
	s.rechecked(census{}, nil, now, 0.5)
	check("when its connection is gone", 0)
	if s.recheck != 0 || s.due > now+s.round {
		t.Errorf("no search follows soon: %+v", s)
	}
}

func TestCensusFindsOnlyOtherDigestsOfTheGroup(t *testing.T) {
	list := ""
	for id, rest := range []string{
		"ringmain-0a.11111111-aaaaaaaa", "ringmain-0a.11111111-bbbbbbbb", // this process, also from before a reload
		"ringmain-0b.11111111-bbbbbbbb", "ringmain-0b.11111111-aaaaaaaa", // likewise
		"ringmain-0c.22222222-bbbbbbbb",                      // another pool
		"ringmain-0d", "ringmain-0d:00ff:1", "ringmain-0e.3", // 0.5.0
		"ringmain-0f.11111111-bbbbbbbb sub=1", "ringmain-0f@4", // follows a plan by now
		"ringmain-10.11111111-bbbbbbbb", "ringmain-10.11111111-bbbbbbbb", "app.11111111-bbbbbbbb",
	} {
		list += fmt.Sprintf("id=%d name=%s\n", id, rest)
	}
	c := takeCensus(list, "ringmain-0a", peers.Label{Group: "11111111", Digest: "aaaaaaaa"})
	if !slices.Equal(c.dissenters, []dissenter{{ID: "10", Name: "ringmain-10"}}) || c.searchers != 7 || !c.showsLabel || !c.hasPeer {
		t.Errorf("got %+v", c)
	}
}

func TestCensusFindsOtherServersOnlyIfBothProxiesKnowTheirs(t *testing.T) {
	list := ""
	for id, rest := range []string{
		"0b.11111111-aaaaaaaa-cccccccc", "0b.11111111-aaaaaaaa-dddddddd", // also from before a server's restart
		"0c.11111111-aaaaaaaa-00000000", "0c.11111111-aaaaaaaa-dddddddd", // misses a server now
		"0d.11111111-aaaaaaaa",                                  // has met no other proxy yet
		"0e.11111111-aaaaaaaa", "0e.11111111-aaaaaaaa-dddddddd", // has another server
	} {
		list += fmt.Sprintf("id=%d name=ringmain-%s\n", id, rest)
	}
	for servers, want := range map[string][]dissenter{"cccccccc": {{ID: "6", Name: "ringmain-0e"}}, peers.UnknownServers: nil} {
		if c := takeCensus(list, "ringmain-0a", peers.Label{Group: "11111111", Digest: "aaaaaaaa", Servers: servers}); !slices.Equal(c.dissenters, want) {
			t.Errorf("with the servers %s: %+v", servers, c)
		}
	}
}

func TestCensusFindsOtherRoutesOnlyAmongTheSamePools(t *testing.T) {
	labelOf := func(routes ...config.Route) peers.Label {
		return peers.Label{Group: "11111111", Digest: "aaaaaaaa", Servers: "cccccccc", Routes: routesLabelOf(&config.Config{Routes: routes})}
	}
	rest, locks := config.Route{Pool: "main"}, config.Route{Prefix: "lock:", Pool: "locks"}
	own, other := labelOf(locks, rest), labelOf(config.Route{Prefix: "locks:", Pool: "locks"}, rest)
	for name, test := range map[string]struct {
		shown      []peers.Label
		dissenters int
	}{
		"another prefix":          {[]peers.Label{other}, 1},
		"and a connection before": {[]peers.Label{{Group: own.Group, Digest: own.Digest}, other}, 1},
		"corrected by a reload":   {[]peers.Label{other, own}, 0},
		"another order":           {[]peers.Label{labelOf(rest, locks)}, 0},
		"a route without effect":  {[]peers.Label{labelOf(locks, rest, config.Route{Prefix: "lock:a", Pool: "locks"})}, 0},
		"a further pool":          {[]peers.Label{labelOf(locks, rest, config.Route{Prefix: "page:", Pool: "pages"})}, 0},
		"no routes":               {[]peers.Label{labelOf()}, 0},
	} {
		list := ""
		for id, label := range test.shown {
			list += fmt.Sprintf("id=%d name=ringmain-0b%v\n", id, label)
		}
		if c := takeCensus(list, "ringmain-0a", own); len(c.dissenters) != test.dissenters {
			t.Errorf("%s: %+v", name, c)
		}
	}
}

// labelOfA returns the label of the server at a:1 in a pool with these settings.
func labelOfA(t *testing.T, pool, settings string) peers.Label {
	t.Helper()
	cfg, err := config.Parse("test", fmt.Appendf(nil, "pools: {%s: {%s}}", pool, settings))
	if err != nil {
		t.Fatal(err)
	}
	l, _, err := layout.New(router.Empty(), cfg, pool, 0, layout.FromFile(cfg.Pools[pool]), time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	return labelsOf(l, cfg.Pools[pool])[slices.IndexFunc(l.Slots, func(s layout.Server) bool { return s.Address == "a:1" })]
}

func TestLabelDescribesThePlacementAndNotItsSpelling(t *testing.T) {
	const a, b, c = "{name: a, address: 'a:1'}", "{name: b, address: 'b:1'}", "{name: c, address: 'c:1'}"
	const abc, cab, onlyA = "nodes: [" + a + "," + b + "," + c + "]", "nodes: [" + c + "," + a + "," + b + "]", "nodes: [" + a + "]"
	for _, test := range []struct {
		one, other string
		same       bool
	}{
		{abc, cab, true},
		{abc, "nodes: [" + a + "," + b + ", {name: c, address: 'c.example:1'}]", true},
		{onlyA, "hash_tag: '[]', distribution: jump, nodes: [{name: z, address: 'a:1'}]", true},
		{onlyA, "spread: [], " + abc, true},
		{"spread: [x, 'y', xz], " + abc, "spread: ['y', x], " + abc, true},
		{abc, onlyA, false},
		{abc, "nodes: [" + a + "," + b + "]", false},
		{abc, "nodes: [" + a + "," + b + ", {name: d, address: 'c:1'}]", false},
		{abc, "nodes: [" + a + "," + b + ", {name: c, address: 'c:1', weight: 2}]", false},
		{"distribution: jump, " + abc, "distribution: jump, " + cab, false},
		{"distribution: ketama, hash: md5, " + abc, "distribution: ketama, hash: fnv1a_64, " + abc, false},
		{abc, "hash_tag: '[]', " + abc, false},
		{abc, "spread: [x], " + abc, false},
		{"spread: [x], " + abc, "spread: [x], " + cab, false}, // another anchor
	} {
		one, other := labelOfA(t, "main", test.one), labelOfA(t, "main", test.other)
		if one.Group != other.Group || (one == other) != test.same {
			t.Errorf("%s has the label %v, and %s has %v", test.one, one, test.other, other)
		}
	}
	label := labelOfA(t, "main", abc)
	if labelOfA(t, "other", abc).Group == label.Group || labelOfA(t, "main", "database: 1, "+abc).Group == label.Group {
		t.Error("another pool or database has the same group")
	}
	if want := ".66572dab-e0ed9300"; label.String() != want {
		t.Errorf("the label is %v, but other releases expect %s", label, want)
	}
}

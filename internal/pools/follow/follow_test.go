package follow

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

const start = 1_000_000_000_000 // milliseconds since 1970

// at returns the time some minutes after start.
func at(minutes int64) time.Time { return time.UnixMilli(start + minutes*60_000) }

// badge returns a badge for a placement that came into force at a minute. If from is given, the proxy had this placement
// before.
func badge(placement string, minute int64, from ...string) Badge {
	b := Badge{Placement: placement, Since: at(minute).UnixMilli()}
	for _, p := range from {
		b.From = append(b.From, Step{p, b.Since})
	}
	return b
}

// on returns a server of the new placement with the badges of other proxies.
func on(badges ...Badge) Server {
	s := Server{Name: "a", Next: true, Badges: map[string]Badge{}}
	for i, b := range badges {
		s.Badges[fmt.Sprint("proxy", i)] = b
	}
	return s
}

func TestProxyFollowsOnlyTheNewestCheckedPlacement(t *testing.T) {
	none, refused := Badge{}, Server{Name: "b", Next: true, Err: errors.New("NOPERM")}
	oldOnly := refused
	oldOnly.Next = false
	left := func(s Server) Server { s.Next = false; return s }
	// All others have changed from A to C in two steps.
	twoSteps := badge("B", 2, "A").Change("C", at(3), nil)
	for _, test := range []struct {
		name    string
		own     Badge
		next    string
		minute  int64
		servers []Server
		follows bool
	}{
		{"another proxy has changed", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A")), on(badge("B", 2, "A"))}, true},
		{"others still have the old placement", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A"), badge("A", 0))}, true},
		{"nobody has changed", badge("A", 0), "B", 3, []Server{on(badge("A", 0))}, false},
		{"no other proxy", badge("A", 0), "B", 3, []Server{on()}, false},
		{"the other proxy is not on all new servers", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A")), on()}, false},
		{"the other proxy is not on a removed server", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A")), left(on())}, true},
		{"a new server does not show names", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A")), refused}, false},
		{"a removed server does not answer", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A")), oldOnly}, true},
		{"the other proxy was started with the placement", badge("A", 0), "B", 3, []Server{on(badge("B", 2))}, false},
		{"the other proxy came from a third placement", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "C"))}, false},
		{"two steps at once", badge("A", 0), "C", 4, []Server{on(twoSteps)}, true},
		{"at the last moment", badge("A", 0), "B", 12, []Server{on(badge("B", 2, "A"))}, true},
		{"too late", badge("A", 0), "B", 13, []Server{on(badge("B", 2, "A"))}, false},
		{"a left-behind proxy, others went back", badge("A", 5), "B", 6, []Server{on(badge("B", 2, "A"))}, false},
		{"the same, seen by another left-behind proxy", badge("A", 0), "B", 6, []Server{on(badge("B", 2, "A"), badge("A", 5, "B"))}, false},
		{"the same, seen only on a removed server", badge("A", 0), "B", 6, []Server{on(badge("B", 2, "A")), left(on(badge("A", 5, "B")))}, false},
		{"two placements at the same time", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A"), badge("C", 2, "A"))}, false},
		{"a clock that is an hour ahead", badge("A", 0), "B", 3, []Server{on(badge("B", 62, "A"))}, false},
		{"a third proxy with such a clock", badge("A", 0), "B", 3, []Server{on(badge("B", 2, "A"), badge("C", 62, "A"))}, true},
	} {
		got, err := test.own.Follow(test.next, at(test.minute), test.servers)
		if (err == nil) != test.follows {
			t.Errorf("%s: follows: %v (%v), want %v", test.name, err == nil, err, test.follows)
		}
		if err != nil && !reflect.DeepEqual(got, none) || err == nil && got.Placement != test.next {
			t.Errorf("%s: the new badge is %v", test.name, got)
		}
	}
}

func TestBadgeAfterAStart(t *testing.T) {
	for _, test := range []struct {
		name    string
		servers []Server
		want    Badge
	}{
		{"alone", []Server{on()}, badge("A", 9)},
		{"with a proxy that has the same placement", []Server{on(badge("A", 2, "B")), on(badge("A", 2, "B"))}, badge("A", 2, "B")},
		{"with two of them", []Server{on(badge("A", 2, "B"), badge("A", 4, "C"))}, badge("A", 4, "C")},
		{"if this proxy is not on all servers", []Server{on(badge("A", 2, "B")), on()}, badge("A", 9)},
		{"if a server does not answer", []Server{on(badge("A", 2, "B")), {Err: errors.New("no")}}, badge("A", 9)},
		{"if the own clock is slow", []Server{on(Badge{Placement: "B", Since: at(9).UnixMilli() + 5})}, Badge{Placement: "A", Since: at(9).UnixMilli() + 6}},
	} {
		if got := Start("A", at(9), test.servers); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

func TestBadgesAreReadFromNamesOfConnections(t *testing.T) {
	first, second := badge("0f", 1, "a1", "b2"), badge("0f", 2)
	list := "id=3 addr=127.0.0.1:5 laddr=127.0.0.1:6 fd=8 name=ringmain-x" + first.String() + " age=3 db=0\n" +
		"id=4 name=ringmain-y" + first.String() + " age=3\n" +
		"id=5 name=ringmain-y" + second.String() + " age=3\n" +
		"id=6 name=ringmain-own" + second.String() + " age=3\n" +
		"id=7 name=ringmain-z age=3\nid=8 name= age=3\nid=9 name=ringmain-z:0f:x age=1\nid=9 name=ringmain-z:0f:1:2 age=1\nid=9 name=other:0f:1 age=1\nid=9"
	want := map[string]Badge{"x": first, "y": {second.Placement, second.Since, []Step{}}}
	if got := BadgesIn(list, "own"); !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func FuzzProxiesIn(f *testing.F) {
	f.Add("id=1 name=ringmain-0a:p:1 db=0\nid=2 name=ringmain-0b.3 db=0\nid=3 name=ringmain-app db=0\nid=4 name=ringmain-")
	f.Fuzz(func(t *testing.T, list string) {
		for _, proxy := range ProxiesIn(list) {
			if proxy == "" || proxy == "app" || !strings.Contains(list, " name=ringmain-"+proxy) {
				t.Errorf("found the proxy %q", proxy)
			}
		}
	})
}

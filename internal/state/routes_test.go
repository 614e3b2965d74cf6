package state

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

// routesFor returns the routes that the pool own stores while the keys k… go to the pool to, and all others to main.
func routesFor(own, to string) Routes {
	return Routes{{Pool: "main", Own: own == "main"}, {Prefix: "k", Pool: to, Own: own == to}}
}

// historyFor has a period for each word, which names the pool of the keys k… in that hour. With -, nothing was recorded.
func historyFor(own, hours string) (h RouteHistory) {
	for hour, to := range strings.Fields(hours) {
		if to != "-" {
			h = h.with(RoutePeriod{inHour(hour).UnixMilli(), routesFor(own, to)})
		}
	}
	return h
}

func inHour(n int) time.Time { return time.Unix(int64(n+1)*3600, 0) }

func TestDetourNeedsProofAndIsFoundOnce(t *testing.T) {
	for name, c := range map[string]struct {
		own, witness                   string
		unmarked, bound, durable, want bool
	}{
		"an ordinary restart":               {own: "fast", witness: "- fast"},
		"it was added long ago":             {own: "- fast", witness: "main fast"},
		"an upgrade":                        {witness: "- - - fast"},
		"an upgrade long after a detour":    {witness: "fast main fast"},
		"new servers with data":             {witness: "main", unmarked: true},
		"a bound pool gets its first route": {own: "main", witness: "- main", bound: true},
		"a durable pool":                    {own: "fast main", durable: true},

		"it was not listed":                  {own: "fast", witness: "fast main", want: true},
		"the witness has its return":         {own: "fast", witness: "fast main fast", want: true},
		"a third pool had the keys":          {own: "fast", witness: "fast other", want: true},
		"it has run without the witness":     {own: "fast - fast", witness: "fast main", want: true},
		"it had no route":                    {own: "main", want: true},
		"a bound pool gets its route back":   {own: "fast main", bound: true, want: true},
		"a reload has deleted its markers":   {witness: "fast main fast", unmarked: true, want: true},
		"an earlier release has used it":     {witness: "main", want: true},
		"the same, and the witness is first": {witness: "main - - fast", want: true},
	} {
		r := &Routing{Pool: Route{Pool: "fast", Cache: !c.durable}, Routes: routesFor("fast", "fast"), HasDirectKeys: c.bound,
			Witnesses: []RouteHistory{historyFor("main", c.witness)}, Opened: inHour(3).UnixMilli()}
		own := historyFor("fast", c.own)
		found := r.Detours(own, !c.unmarked)
		if len(found) > 0 != c.want {
			t.Errorf("%s: %+v", name, found)
		}
		own, _ = r.Record(own, found, inHour(-1)) // on a clock that is behind
		if again := r.Detours(own, true); len(again) > 0 {
			t.Errorf("%s is found again: %+v", name, again)
		}
		if _, isNew := r.Record(own, nil, inHour(4)); isNew {
			t.Errorf("%s: the same routes begin a period", name)
		}
	}
}

func TestRouteHistoryKeepsTheLatestPeriodsThatFit(t *testing.T) {
	h := historyFor("main", strings.Repeat("fast main ", maxRoutePeriods)+"last")
	if len(h) != maxRoutePeriods || h[0].Routes.Of("k").Pool != "last" {
		t.Errorf("many periods: %+v", h)
	}
	huge := &Routing{Routes: Routes{{Prefix: strings.Repeat("k", maxRouteHistory), Pool: "main"}}}
	if h, isNew := huge.Record(nil, nil, inHour(0)); len(h) > 0 || isNew {
		t.Errorf("routes that do not fit give %d periods, new: %t", len(h), isNew)
	}
}

func FuzzRouteHistory(f *testing.F) {
	f.Add([]byte(`[{"since":2,"routes":[{"prefix":"a b","pool":"fast","own":true}]},{"since":3,"routes":[{"pool":"main"}]}]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var h RouteHistory
		if h.UnmarshalJSON(text) != nil || len(h) == 0 {
			return
		}
		m := Marker{Pool: "fast", Epoch: 1, Annex: Annex{Routes: h}}
		if read, ok := ParseMarker(m.Encode()); !ok || read.Routes.word() != h.word() {
			t.Fatalf("%+v is read as %+v", h, read.Routes)
		}
		r := &Routing{Pool: Route{Pool: "fast", Cache: true}, Routes: routesFor("fast", "fast"), Witnesses: []RouteHistory{h}}
		before := parseRouteHistory(h.word())
		r.Record(h, r.Detours(h, true), inHour(0))
		if !reflect.DeepEqual(before, parseRouteHistory(h.word())) {
			t.Error("a shared history has changed")
		}
	})
}

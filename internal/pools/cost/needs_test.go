package cost

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
	"ringmain/proxy/scripts"
)

func needOf(kind metric.Mixed, name string, reach scripts.Reach, start string) scripts.Need {
	return scripts.Need{MixedSource: scripts.MixedSource{Pool: "main", Kind: kind, Name: name}, Reach: reach, Start: start}
}

func TestAChangeNamesOnlyTheCommandsThatItEnds(t *testing.T) {
	needs := []scripts.Need{
		needOf(metric.MixedCommand, "ft.search", scripts.OnlyNode, ""),
		needOf(metric.MixedTransaction, "dbsize", scripts.MatchingKeys, ""),
		needOf(metric.MixedTransaction, "info", scripts.Anchor, ""),
		needOf(metric.MixedTransaction, "keys", scripts.MatchingKeys, "bull:"),
		needOf(metric.MixedTransaction, "scan", scripts.MatchingKeys, "{bull}:"),
		needOf(metric.MixedScript, "abc", scripts.UnknownKeys, ""),
	}
	side := func(nodes int, spread []string) Side {
		s := Side{HashTag: "{}", Spread: spread, Servers: []Server{{}}} // with an empty slot
		for i := range nodes {
			s.Servers = append(s.Servers, Server{Name: fmt.Sprint(i)})
		}
		return s
	}
	one, cache, cluster := side(1, nil), []string{"cache:"}, side(1, nil)
	cluster.IsCluster = true
	for _, c := range []struct {
		name          string
		before, after Side
		want          string
	}{
		{"one node", one, side(1, cache), ""},
		{"unknown nodes", one, Side{}, ""},
		{"all keys spread", one, side(2, nil), "FT.SEARCH DBSIZE INFO KEYS abc"},
		{"some spread", one, side(2, cache), "FT.SEARCH DBSIZE abc"},
		{"without later tags", one, side(2, cache), "FT.SEARCH DBSIZE KEYS abc"},
		{"none spread", one, side(2, []string{}), "FT.SEARCH"},
		{"a cluster", one, cluster, "FT.SEARCH DBSIZE INFO KEYS SCAN abc"},
		{"a third node", side(2, cache), side(3, cache), ""},
		{"a further prefix", side(2, cache), side(2, []string{"bull:mail:"}), "KEYS"},
	} {
		w := &weighing{Change: Change{Pool: "main", Confirm: "force", Before: c.before, After: c.after, Needs: needs}}
		w.SearchesPrefixes = c.name != "without later tags"
		w.ended()
		var text, detail string
		for _, cost := range w.costs {
			if text, detail = text+cost.Text, detail+cost.Detail; cost.Kind != api.CostEnded || cost.Confirm != "" {
				t.Errorf("%s: %+v", c.name, cost)
			}
		}
		for _, word := range strings.Fields("FT.SEARCH DBSIZE INFO KEYS SCAN abc") {
			if strings.Contains(text, word) != strings.Contains(c.want, word) {
				t.Errorf("%s: want only %q in %q", c.name, c.want, text)
			}
		}
		if strings.Contains(text, "bull") || strings.Contains(detail, `"bull:"`) != strings.Contains(c.want, "KEYS") {
			t.Errorf("%s: patterns belong in the detail: %q, %q", c.name, text, detail)
		}
	}
}

func TestNeedsAreBoundedAndExpire(t *testing.T) {
	var m Memory
	var collected scripts.Needs
	now := time.Unix(0, 0)
	for round := range 10 {
		for i := range 500 {
			collected.Add(needOf(metric.MixedTransaction, "keys", scripts.MatchingKeys, fmt.Sprint(round, ":", i)))
			collected.Add(needOf(metric.MixedScript, fmt.Sprint(round, ":", i), scripts.UnknownKeys, ""))
		}
		taken := collected.Take()
		if len(taken) > 200 {
			t.Fatalf("%d needs are collected", len(taken))
		}
		m.AddNeeds(taken, now)
	}
	search := needOf(metric.MixedCommand, "ft.search", scripts.OnlyNode, "")
	m.AddNeeds(map[scripts.Need]bool{search: true}, now.Add(time.Hour))
	if n := len(m.Needs("main")); n > maxUses+3 {
		t.Errorf("%d needs are remembered", n)
	}
	m.AddNeeds(nil, now.Add(Recent+time.Minute))
	if got := m.Needs("main"); len(got) != 1 || got[0] != search {
		t.Errorf("after a day: %v", got)
	}
}

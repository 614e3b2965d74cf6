package quorums

import (
	"fmt"
	"strings"
	"testing"
)

func TestRecordOnlySettlesItsOwnPoolsAndPattern(t *testing.T) {
	r := &counterRecord{}
	r.settle(settlement{Placement: "here", Pattern: "a"})
	r.settle(settlement{Placement: "there", Pattern: "b", InFleets: true})
	r.unsettle("here", func(pattern string) bool { return pattern == "b" })
	r = decodeCounterRecord(r.encode())
	for s, want := range map[settlement]bool{
		{"here", "a", false}: true, {"here", "a", true}: false, {"here", "b", false}: false, {"there", "a", false}: false,
		{"there", "b", false}: true, {"there", "b", true}: true,
	} {
		if r.settles(s.Placement, s.Pattern, s.InFleets) != want {
			t.Errorf("%v is settled: %v", s, !want)
		}
	}
}

func FuzzRecordOfCountersStaysBounded(f *testing.F) {
	full := &counterRecord{Left: "x", LeftSince: 1}
	for i := range maxSettlements {
		full.Settled = append(full.Settled, settlement{Pattern: fmt.Sprint(i)})
	}
	f.Add(full.encode())
	f.Add(`{"settled":[1]}`)
	f.Fuzz(func(t *testing.T, text string) {
		r := decodeCounterRecord(text)
		before := len(r.Settled)
		r.settle(settlement{"here", "a", true})
		if r = decodeCounterRecord(r.encode()); !r.settles("here", "a", true) || len(r.Settled) > max(before, maxSettlements) {
			t.Errorf("the record is %+v", r)
		}
	})
}

func FuzzAccountedNumbersStayBounded(f *testing.F) {
	f.Add("a  b\n")
	f.Add(strings.Repeat("0123456789ab ", maxAccounted))
	f.Fuzz(func(t *testing.T, text string) {
		once := withAccounted(text, []string{"new"})
		if len(strings.Fields(once)) > maxAccounted || !strings.Contains(withAccounted(once, []string{"new"}), "new") {
			t.Errorf("%.100q becomes %.100q", text, once)
		}
	})
}

package state

import "testing"

func endOf(term uint64, heir string) TermEnd {
	return TermEnd{Progress: Progress{Term: term, Primary: "p"}, Heir: heir}
}

func TestHistoryStaysSmallAndKeepsWhatAbsentServersNeed(t *testing.T) {
	for name, test := range map[string]struct {
		heir         string
		provesSecond bool
	}{"failovers": {"heir", true}, "restarts": {"", false}} {
		h := History{Drops: []Drop{{Address: "away", Term: 1}}}
		for term := range uint64(100) {
			h = h.WithEnd(endOf(1+term, test.heir))
		}
		_, hasFirst := h.End(endOf(1, "").Progress)
		_, hasLast := h.End(endOf(100, "").Progress)
		if len(h.Ends) != MaxTermEnds || !hasFirst || !hasLast || h.HasPassedOn("", 1) || h.HasPassedOn("", 2) != test.provesSecond {
			t.Errorf("%s: %+v", name, h.Ends)
		}
	}
}

func TestHistoryDoesNotPassOnATermThatHasEndedInARestart(t *testing.T) {
	h := History{}.WithEnd(endOf(1, "heir")).WithEnd(endOf(2, ""))
	for term := range uint64(50) {
		h = h.WithEnd(endOf(5+term, "heir")) // 3 and 4 were lost
	}
	for term, want := range map[uint64]bool{1: true, 2: false, 3: false, 4: false, 5: true} {
		if h.HasPassedOn("", term) != want {
			t.Errorf("term %d: %+v", term, h.Ends)
		}
	}
}

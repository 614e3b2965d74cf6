package advice

import (
	"strings"
	"testing"

	"ringmain/internal/state"
)

var about = Subject{Pool: "main", Node: "a"}

// example returns a condition with a code, and a value in each field that its clause may need.
func example(code state.Code) state.Condition {
	c := state.Condition{Code: code, Address: "h:1", Other: "h:2", Name: "x", Node: "b", Keys: 7, Gap: state.GapSkipped, Detail: "d"}
	switch code {
	case state.Unclassified:
		c.Text = "is odd"
	case state.NodeWaits, state.PossiblyStale:
		c.Cause = state.MarkerMissing
	case state.OtherPool, state.ReusedByOtherPool:
		c.Servers = "h:3"
	}
	return c
}

func TestEveryCodeHasWords(t *testing.T) {
	unknown := func(code state.Code) string { return "has the condition " + string(code) }
	for _, code := range state.Codes() {
		text := Clause(about, example(code))
		if code == state.AwaitsCluster || code == state.AwaitsOutsiders || code == state.AwaitsClients { // no server has them
			text = MoveWaits(example(code))
		}
		if text == "" || strings.Contains(text, unknown(code)) || strings.Contains(text, "%!") {
			t.Errorf("%s: %q", code, text)
		}
	}
	if text := Clause(about, state.Condition{Code: "later"}); !strings.Contains(text, unknown("later")) {
		t.Errorf("an unknown code: %q", text)
	}
	if text := Clause(about, state.Condition{Code: "later"}.Decoded("is new")); text != "is new" {
		t.Errorf("an unknown code with its clause: %q", text)
	}
}

func TestRemedyAgreesWithTheClause(t *testing.T) {
	for _, code := range state.Codes() {
		c := example(code)
		text, want := Clause(about, c), NoRemedy
		switch {
		case strings.Contains(text, "ringmain "):
			want = Command
		case strings.Contains(text, "restart Ringmain"):
			want = Restart
		}
		if got := RemedyOf(c); got != want && (got != Hint || want != NoRemedy) {
			t.Errorf("%s: remedy %d, want %d for %q", code, got, want, text)
		}
	}
}

func TestNodeThatHoldsAStartKeepsItsCommand(t *testing.T) {
	c := state.Condition{Code: state.NoPrimary, Choice: "h:2", Keys: 1}.AsCauseOf(state.NodeWaits)
	c.Node = "b"
	const want = `the pool waits, because node "b" has no server that is a primary. To lose nothing, bring back the server with the latest data. ` +
		"To accept lost writes and go on with the 1 key at h:2, stop the other servers and run: ringmain failover main b --to h:2 --force"
	if got := PoolWaits(about, c); got != want || RemedyOf(c) != Command {
		t.Errorf("%q with remedy %d", got, RemedyOf(c))
	}
}

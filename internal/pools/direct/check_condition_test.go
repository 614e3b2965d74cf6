package direct

import (
	"testing"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Pools that are not managed show the words of package health, and managed ones those of package advice.
func TestHealthChecksAndAdviceAgree(t *testing.T) {
	found := 0
	for _, code := range state.Codes() {
		clause := advice.Clause(advice.Subject{}, state.Condition{Code: code, Detail: "EOF (twice)"})
		if own, _ := health.CodeOf(clause); own == "" {
			continue
		}
		found++
		if got := ConditionOf(clause); got.Code != code || advice.Clause(advice.Subject{}, got) != clause {
			t.Errorf("%q: %+v, want the code %s", clause, got, code)
		}
	}
	if found != 16 {
		t.Errorf("package health knows %d of the clauses", found)
	}
	if got := advice.Clause(advice.Subject{}, state.Condition{Code: state.NoPermit}); got != backend.ReasonNoPermit {
		t.Errorf("operators see %q, and clients %q", got, backend.ReasonNoPermit)
	}
}

package rerouting

import (
	"errors"
	"fmt"
	"testing"

	"ringmain/internal/backend"
	"ringmain/internal/remote"
)

func TestErrorOfACallTellsWhetherItMayBeRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		failure           backend.Failure
		isUnsent, isQuiet bool
	}{
		"not sent without a permit": {backend.Failure{Reason: backend.ReasonNoPermit}, true, true},
		"sent before the expiry":    {backend.Failure{Reason: backend.ReasonNoPermit, Uncertain: true}, false, true},
		"timed out":                 {backend.Failure{Reason: "did not answer within 1s"}, false, true},
		"refused":                   {backend.Failure{Reason: "is unreachable", Rebuffed: true}, false, false},
	} {
		a := &receiver{done: make(chan struct{}), to: &line{clock: backend.Clock}}
		a.Failed(0, &c.failure)
		err := fmt.Errorf("INFO: %w", a.err)
		if isUnsent, isQuiet := errors.Is(err, remote.ErrNoPermit), remote.IsSilence(err); isUnsent != c.isUnsent || isQuiet != c.isQuiet {
			t.Errorf("%s: it waits for a permit: %v; it counts as silence: %v", name, isUnsent, isQuiet)
		}
	}
}

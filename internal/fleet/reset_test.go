package fleet

import (
	"log/slog"
	"strings"
	"testing"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

func TestServersThatRefuseTheLoginAreNotCalledLost(t *testing.T) {
	for code, isLogin := range map[state.Code]bool{state.WrongPassword: true, state.NeedsPassword: true, state.RefusesConnections: false} {
		var log strings.Builder
		f := &Fleet{world: pace.Real{}, vigil: coordination.NewVigil(fleetPermit, false), log: slog.New(slog.NewTextHandler(&log, nil))}
		f.down = map[int]state.Condition{0: {Code: code}, 1: {Code: code}}
		f.reportLoss()
		if text := log.String(); strings.Contains(text, "login") != isLogin || strings.Contains(text, "are lost") == isLogin {
			t.Errorf("%s: %s", code, text)
		}
	}
}

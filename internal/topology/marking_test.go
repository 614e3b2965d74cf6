package topology

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A pin to a former process closes the connection, which takes longer to return than the pause before the next attempt.
func TestRestartIsNoticedWhileAnotherServerOfADurablePoolTriesToReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		var closedUntil [sceneServers]time.Duration
		s.set.Refuge = 0
		s.set.Pin = func(server int, runID string) {
			if runID != "" && runID != s.servers[server].runID {
				closedUntil[server] = s.pace.Clock() + 3*s.set.Interval/2
			}
		}
		hinderedScene{s, func(server int, args []string) ([]byte, error) {
			switch {
			case s.pace.Clock() < closedUntil[server]:
				return nil, errors.New("was restarted or replaced")
			case args[0] == "EXISTS":
				return []byte(":0\r\n"), nil
			case slices.Equal(args, []string{"INFO", "keyspace"}):
				return fakeBulk(""), nil
			}
			return nil, nil
		}}.run()
		s.servers[0].runID, s.servers[1].runID = "next0", "next1"
		s.controller().ProcessChanged(0)
		s.pace.Advance(5 * s.set.Interval)
		for i, use := range s.uses[:2] {
			if use.Down != "" || use.RunID != s.servers[i].runID {
				t.Errorf("server %d has the process %q, and is out for %q", i, use.RunID, use.Down)
			}
		}
	})
}

package topology

import (
	"ringmain/internal/remote/erase"
	"ringmain/internal/replication/replio"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
)

// Scripts returns the scripts that the servers of a managed pool get because it is managed.
func Scripts() []string {
	return []string{replaceMarker, state.PutNotice, state.HasNotice, replio.BeginCounter, erase.FlushRefuge, record.Begin, record.Add, record.Void,
		record.Remove, state.BeginRoster, state.ReadRoster, state.PruneRoster, state.EnterRoster}
}

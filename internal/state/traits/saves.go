package traits

import "ringmain/internal/serverinfo"

// Saves says how far a server has got with the rewrites of its append-only file, or else with its snapshots.
type Saves struct {
	AppendOnly bool
	// Begun counts them since its start or CONFIG RESETSTAT, including one that is Running.
	Begun   int64
	Running bool
	// Scheduled is set if a rewrite waits for its turn, and Failed if the latest save that has ended has failed.
	Scheduled, Failed bool
}

// SavesOf reads the section persistence. A replica has no append-only file while it loads a full copy.
func SavesOf(info serverinfo.Info) Saves {
	if info.Text("aof_enabled") != "1" {
		return Saves{
			Begun: info.Number("rdb_saves"), Running: info.Number("rdb_bgsave_in_progress") == 1, Failed: info.Text("rdb_last_bgsave_status") == "err",
		}
	}
	return Saves{
		AppendOnly: true, Begun: info.Number("aof_rewrites"), Running: info.Number("aof_rewrite_in_progress") == 1,
		Scheduled: info.Number("aof_rewrite_scheduled") == 1, Failed: info.Text("aof_last_bgrewrite_status") == "err",
	}
}

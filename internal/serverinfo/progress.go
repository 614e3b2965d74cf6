package serverinfo

import "fmt"

// Saves says how far a server has got with the rewrites of its append-only file, or else with its snapshots.
type Saves struct {
	AppendOnly bool
	// Begun counts them since its start or CONFIG RESETSTAT, including one that is Running.
	Begun   int64
	Running bool
	// Scheduled is set if a rewrite waits for its turn, and Failed if the latest save that has ended has failed.
	Scheduled, Failed bool
}

// Saves reads the section persistence. A replica has no append-only file while it loads a full copy.
func (i Info) Saves() Saves {
	if i.Text("aof_enabled") != "1" {
		return Saves{
			Begun: i.Number("rdb_saves"), Running: i.Number("rdb_bgsave_in_progress") == 1, Failed: i.Text("rdb_last_bgsave_status") == "err",
		}
	}
	return Saves{
		AppendOnly: true, Begun: i.Number("aof_rewrites"), Running: i.Number("aof_rewrite_in_progress") == 1,
		Scheduled: i.Number("aof_rewrite_scheduled") == 1, Failed: i.Text("aof_last_bgrewrite_status") == "err",
	}
}

// SaveProgress returns a text such as "1024 of 6000 keys" from the section persistence, or "" unless the server tells of a save.
func (i Info) SaveProgress() string {
	total := i.Number("current_save_keys_total")
	if total <= 0 || !i.Saves().Running {
		return ""
	}
	return fmt.Sprintf("%d of %d keys", i.Number("current_save_keys_processed"), total)
}

// LoadProgress returns a text such as "42 %" from the section persistence, or "" unless the server loads data of a known size.
func (i Info) LoadProgress() string {
	total := i.Number("loading_total_bytes")
	if total <= 1 { // 1 stands for an unknown size
		return ""
	}
	return fmt.Sprintf("%.1f %%", min(100, 100*float64(i.Number("loading_loaded_bytes"))/float64(total)))
}

// Copied returns how many bytes of a full copy a replica has received, plus those that it has loaded. It reads the sections replication
// and persistence.
func (i Info) Copied() int64 {
	return i.Number("master_sync_read_bytes") + i.Number("loading_loaded_bytes")
}

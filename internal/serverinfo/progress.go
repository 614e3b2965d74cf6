package serverinfo

import "fmt"

// SaveProgress returns a text such as "1024 of 6000 keys" from the section persistence, or "" unless the server tells of a save.
func (i Info) SaveProgress() string {
	total := i.Number("current_save_keys_total")
	if total <= 0 || i.Number("aof_rewrite_in_progress")+i.Number("rdb_bgsave_in_progress") == 0 {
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

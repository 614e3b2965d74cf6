package serverinfo

// Saving says how a server saves its data. It is "" if the server does not tell.
type Saving string

// The ways to save. A server with an append-only file may also save snapshots.
const (
	SavesAppendOnly Saving = "append_only"
	SavesSnapshots  Saving = "snapshots"
	SavesNothing    Saving = "nothing"
)

// Saving reads the section persistence. settings is the reply to CONFIG GET save, or nil: INFO does not tell of snapshots.
func (i Info) Saving(settings map[string]string) Saving {
	appendOnly := i.Text("aof_enabled")
	rules, told := settings["save"]
	switch {
	case appendOnly == "1":
		return SavesAppendOnly
	case !i.LacksAppendOnlyFile() || !told:
		return ""
	case rules == "":
		return SavesNothing
	}
	return SavesSnapshots
}

// LacksAppendOnlyFile reports whether the section persistence shows that the server has none. It switches the file off while it loads.
func (i Info) LacksAppendOnlyFile() bool {
	return i.Text("aof_enabled") == "0" && i.Number("loading") == 0
}

// SaveFailed reports whether the section persistence shows that the latest snapshot has failed, or the latest write or rewrite of
// the append-only file in use.
func (i Info) SaveFailed() bool {
	if i.Text("rdb_last_bgsave_status") == "err" {
		return true
	}
	return i.Text("aof_enabled") == "1" && (i.Text("aof_last_write_status") == "err" || i.Text("aof_last_bgrewrite_status") == "err")
}

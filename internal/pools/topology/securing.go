package topology

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"ringmain/internal/serverinfo"
)

// Securing follows how the replicas and the disk of a server get the keys that it has now. The zero value has not begun.
type Securing struct {
	// RunID identifies the process that has got the keys. If it is "", Step sets it.
	RunID  string
	began  time.Time
	offset int64 // of its replication at that time
	// mustSave is set until a snapshot has begun, and saving until it is complete.
	mustSave, saving bool
}

// ErrRestarted is the error of Securing.Step if the server may have lost the keys.
var ErrRestarted = errors.New("it has been restarted")

// fsyncTime is how long a server with appendfsync everysec can take to write a command to its disk.
const fsyncTime = 2 * time.Second

// Step asks the server with call, and returns what it still waits for, or "" if the keys are safe. call returns the text of a reply, and
// the elements of an array separated by spaces.
func (s *Securing) Step(now time.Time, call func(args ...string) (string, error)) (waits string, err error) {
	text, err := call("INFO") // in one reply, so that all parts are from one process
	if err != nil {
		return "", err
	}
	info := serverinfo.Info(text)
	if s.RunID = cmp.Or(s.RunID, info.RunID()); s.RunID != info.RunID() {
		return "", ErrRestarted
	}
	appends, saves := info.Number("aof_enabled") == 1, info.Number("rdb_bgsave_in_progress") == 1
	if s.began.IsZero() {
		points, _ := call("CONFIG", "GET", "save") // hosted servers refuse it, and save when they like
		*s = Securing{RunID: s.RunID, began: now, offset: info.Number("master_repl_offset"), mustSave: !appends && len(strings.Fields(points)) > 1}
	}
	switch {
	case s.mustSave && !saves:
		if _, err := call("BGSAVE"); err != nil && !isRefusal(err) {
			return "", err
		} else if s.mustSave = false; err == nil {
			s.saving = true
			return "its snapshot", nil
		}
	case (s.mustSave || s.saving) && saves:
		return "its snapshot", nil
	case s.saving && info.Text("rdb_last_bgsave_status") != "ok":
		return "a snapshot that succeeds: see its log", nil
	}
	s.saving = false
	if appends && (now.Sub(s.began) < fsyncTime || info.Text("aof_last_write_status") != "ok" || info.Number("aof_pending_bio_fsync") > 1) {
		return "its append-only file", nil
	}
	for _, offset := range info.ReplicaOffsets() {
		if offset < s.offset {
			return "its replicas", nil
		}
	}
	return "", nil
}

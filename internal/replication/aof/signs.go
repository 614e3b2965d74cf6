package aof

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"

	"ringmain/internal/serverinfo"
)

// signs is what one reply to INFO shows of a server's append-only file.
type signs struct {
	runID     string
	isReplica bool
	// inUse is false without such a file, during a load, and before Redis 7.0, which appends in a way that leaves no gaps.
	inUse bool
	// writeFails is only set until the next write succeeds, but refusals, the number of MISCONF replies, stays.
	writeFails bool
	refusals   int64
	// snapshotFails is the other cause of such replies.
	snapshotFails bool
	// rewrites counts those that have begun. rewriteFailed is about the latest one that has ended.
	rewrites                          int64
	running, scheduled, rewriteFailed bool
	progress                          string
}

func signsIn(info serverinfo.Info) signs {
	return signs{
		runID:         info.RunID(),
		inUse:         info.Number("aof_enabled") == 1 && info.Number("loading") == 0 && info.Count("aof_rewrites") != serverinfo.Unknown,
		writeFails:    info.Text("aof_last_write_status") == "err",
		isReplica:     info.IsReplica(),
		snapshotFails: info.Text("rdb_last_bgsave_status") == "err",
		refusals:      info.Errors("MISCONF"),
		rewrites:      info.Count("aof_rewrites"),
		running:       info.Number("aof_rewrite_in_progress") == 1,
		scheduled:     info.Number("aof_rewrite_scheduled") == 1,
		rewriteFailed: info.Text("aof_last_bgrewrite_status") == "err",
		progress:      info.SaveProgress(),
	}
}

// rests reports whether the server can write, and has no rewrite under way.
func (s signs) rests() bool { return !s.writeFails && !s.running && !s.scheduled }

// note returns the script whose presence on the server says that its file has been rewritten since the latest refusal. Proxies of
// different releases share it, so its text must not change.
func (s signs) note() string {
	return fmt.Sprintf("return 'ringmain: %x has rewritten its file after %d refusals'", s.runID, s.refusals)
}

func (s signs) noteDigest() string {
	sum := sha1.Sum([]byte(s.note()))
	return hex.EncodeToString(sum[:])
}

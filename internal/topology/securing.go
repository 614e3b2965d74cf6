package topology

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/resp"
)

// Securing follows how the replicas and the disk of a server get the keys that it has now. The zero value has not begun.
type Securing struct {
	// RunID identifies the process that has got the keys. If it is "", Step sets it.
	RunID string
	// Log gets each warning once. It should name the server, and can be nil.
	Log *slog.Logger

	// onlyDisk is set if the replicas are not waited for.
	onlyDisk bool

	began  time.Time
	warned map[string]bool

	// onDisk is set once the disk has the keys, or is not waited for.
	onDisk bool
	// synced is the time by which the append-only file has the keys, unless its fsync is late.
	synced   time.Time
	snapshot snapshot

	// offset is that of the server's replication when the wait began.
	offset int64
	// replicas says by address whether a replica has the keys. mostReplicas were connected at once.
	replicas     map[string]bool
	mostReplicas int
	// copying is the latest time at which a connected replica had yet to get the keys, or else began.
	copying time.Time
}

// snapshot follows the attempts to get a snapshot that begins after the keys have arrived.
type snapshot struct {
	// watched is set once the server has been seen without a snapshot in progress, so that any later one has the keys. lastSave
	// and changes are rdb_last_save_time and rdb_changes_since_last_save at that time.
	watched           bool
	lastSave, changes int64
	// started is set if the server has accepted the latest BGSAVE.
	started bool
	// due is the time for the next BGSAVE, and pause the time between the last two.
	due   time.Time
	pause time.Duration
	// waits is the result of Step until then.
	waits state.Condition
	// keysSaved is how far the snapshot of a giver has got, and advanced when that has last grown.
	keysSaved int64
	advanced  time.Time
}

// ErrRestarted is the error of Securing.Step if the server may have lost the keys.
var ErrRestarted = errors.New("it has been restarted")

const (
	// fsyncTime is how long a server with appendfsync everysec can take to write a command to its disk.
	fsyncTime = 2 * time.Second
	// busyDiskTime is how long Step looks for a moment without an fsync in progress.
	busyDiskTime = 30 * time.Second
	// The pause between two attempts at a snapshot doubles from firstSavePause to lastSavePause.
	firstSavePause, lastSavePause = time.Second, time.Minute
	// securePatience limits the wait for what may never come: a replica that has left, or a snapshot of a server that may not save.
	securePatience = time.Hour
)

// wordsCall executes a command. It returns the text of the reply, and the elements of an array separated by spaces.
type wordsCall = func(args ...string) (string, error)

// Step asks the server with call, and returns what it still waits for, or no condition if the keys are safe.
// After an error other than ErrRestarted, Step can be called again.
func (s *Securing) Step(now time.Time, call wordsCall) (waits state.Condition, err error) {
	text, err := call("INFO") // in one reply, so that all parts are from one process
	if err != nil {
		return state.Condition{}, err
	}
	info := serverinfo.Info(text)
	s.RunID = cmp.Or(s.RunID, info.RunID())
	if s.RunID != info.RunID() {
		return state.Condition{}, ErrRestarted
	}
	if info.Number("loading") == 1 {
		return state.Condition{Code: state.AwaitsLoading}, nil
	}
	if s.began.IsZero() {
		s.began, s.copying = now, now
		s.synced = now.Add(fsyncTime)
		s.offset = info.Number("master_repl_offset")
		s.replicas = map[string]bool{}
		s.warned = map[string]bool{}
	}
	var forReplicas state.Condition
	if !s.onlyDisk {
		forReplicas = s.awaitReplicas(now, info)
	}
	switch {
	case s.onDisk:
	case info.Number("aof_enabled") == 1:
		waits = s.awaitAppendOnlyFile(now, info)
	case info.Text("rdb_bgsave_in_progress") != "": // otherwise, it knows no snapshots
		waits, err = s.awaitSnapshot(now, info, call)
	}
	if err != nil {
		return state.Condition{}, err
	}
	s.onDisk = waits.IsZero()
	return cmp.Or(waits, forReplicas), nil
}

// recordPatience limits how long the sweep waits for a giver whose snapshot makes no progress.
const recordPatience = time.Minute

// isSavingRecord is Step for a server that has given keys. If it restarted with a snapshot from before the move, its leftovers would be
// strays. No key depends on this snapshot, so any trouble ends the wait.
func (s *Securing) isSavingRecord(now time.Time, call wordsCall) bool {
	if s.began.IsZero() {
		s.began = now
	}
	text, err := call("INFO")
	info := serverinfo.Info(text)
	if err != nil || info.Number("aof_enabled") == 1 || info.Text("rdb_bgsave_in_progress") == "" {
		return false
	}
	p := &s.snapshot
	keys := info.Number("current_save_keys_processed")
	if keys > p.keysSaved || p.advanced.IsZero() {
		p.advanced = now
	}
	p.keysSaved = keys
	waits, err := s.awaitSnapshot(now, info, call)
	return err == nil && waits.Code == state.AwaitsSnapshot && now.Sub(p.advanced) < recordPatience
}

func (s *Securing) warn(message string, args ...any) {
	if s.Log != nil && !s.warned[message] {
		s.warned[message] = true
		s.Log.Warn(message, args...)
	}
}

// awaitReplicas is the part of Step for replicas. One that disconnects without the keys must return, or be replaced by another.
func (s *Securing) awaitReplicas(now time.Time, info serverinfo.Info) (waits state.Condition) {
	connected := map[string]bool{}
	for _, r := range info.Replicas() {
		if r.IsTool() { // it need not return
			continue
		}
		// The offset is 0 until a replica has loaded its first copy, and so is the server's until it has had a replica.
		hasKeys := r.Online && r.Offset >= max(1, s.offset)
		if !hasKeys {
			waits, s.copying = state.Condition{Code: state.AwaitsReplicas}, now
		}
		connected[r.Address()] = true
		s.replicas[r.Address()] = hasKeys
	}
	s.mostReplicas = max(s.mostReplicas, len(connected))
	lacking := slices.DeleteFunc(slices.Sorted(maps.Keys(s.replicas)), func(address string) bool { return s.replicas[address] })
	if !waits.IsZero() || len(s.replicas)-len(lacking) >= s.mostReplicas {
		return waits
	}
	if now.Sub(s.copying) >= securePatience {
		s.warn("a move no longer waits for a replica that has disconnected", "replica", lacking[0])
		return state.Condition{}
	}
	s.warn("a replica has disconnected before it had the keys that have moved", "replica", lacking[0])
	return state.Condition{Code: state.AwaitsLostReplica, Address: lacking[0]}
}

// awaitAppendOnlyFile is the part of Step for the disk of a server with appendonly yes.
func (s *Securing) awaitAppendOnlyFile(now time.Time, info serverinfo.Info) (waits state.Condition) {
	// INFO does not tell a rewrite from the creation of the file, which is scheduled again until it succeeds.
	rewrites := info.Number("aof_rewrite_in_progress") == 1 || info.Number("aof_rewrite_scheduled") == 1
	hasChild := rewrites || info.Number("rdb_bgsave_in_progress") == 1
	if resumed := now.Add(fsyncTime / 4); hasChild && resumed.After(s.synced) {
		s.synced = resumed // no-appendfsync-on-rewrite suspends fsync
	}
	pending := info.Number("aof_pending_bio_fsync")
	switch {
	case info.Text("aof_last_write_status") != "ok" || rewrites && info.Text("aof_last_bgrewrite_status") == "err":
		s.warn("a server cannot write its append-only file, so the keys that move there also stay on their former servers")
		return state.Condition{Code: state.AOFUnwritable}
	case now.Before(s.synced), pending > 1, pending == 1 && now.Sub(s.synced) < busyDiskTime:
		return state.Condition{Code: state.AwaitsAOF}
	}
	return state.Condition{}
}

// awaitSnapshot is the part of Step for the disk of other servers.
func (s *Securing) awaitSnapshot(now time.Time, info serverinfo.Info, call wordsCall) (waits state.Condition, err error) {
	p := &s.snapshot
	hasChild := info.Number("rdb_bgsave_in_progress") == 1 || info.Number("aof_rewrite_in_progress") == 1
	if p.hasSucceeded(info) {
		return state.Condition{}, nil
	}
	if !p.watched && !hasChild {
		p.watched = true
		p.lastSave = info.Count("rdb_last_save_time")
		p.changes = info.Count("rdb_changes_since_last_save")
	}
	if p.started && hasChild {
		return p.waits, nil
	}
	if p.started && info.Text("rdb_last_bgsave_status") != "ok" {
		s.snapshotFails("it has failed")
	}
	p.started = false
	if now.Before(p.due) {
		return p.waits, nil
	}

	text, err := call("CONFIG", "GET", "save")
	_, isReply := replyText(err)
	isHidden := isForbidden(err) || isReply && now.Sub(s.began) >= lastSavePause // an error that seems to pass may never do so
	if err != nil && !isHidden {
		return state.Condition{}, err
	}
	words := strings.Fields(text)
	known := err == nil && len(words) > 0
	switch {
	case known && len(words) == 1:
		return state.Condition{}, nil // it saves nothing
	case hasChild:
		p.waits = cmp.Or(p.waits, state.Condition{Code: state.AwaitsSnapshot})
		p.due = now.Add(firstSavePause / 4)
		return p.waits, nil
	case !known && now.Sub(s.began) >= securePatience:
		if _, err := call("PING"); err == nil { // MISCONF would show that it is meant to save
			s.warn("a move no longer waits for a snapshot, because the server does not tell whether it saves any")
			return state.Condition{}, nil
		}
	}

	_, err = call("BGSAVE")
	refusal, isReply := replyText(err)
	if err != nil && !isReply {
		return state.Condition{}, err
	}
	p.pause = min(max(2*p.pause, firstSavePause), lastSavePause)
	p.due = now.Add(p.pause)
	switch {
	case err == nil:
		p.started = true
		p.waits = cmp.Or(p.waits, state.Condition{Code: state.AwaitsSnapshot})
	case isAboutChild(refusal):
		p.waits = cmp.Or(p.waits, state.Condition{Code: state.AwaitsSnapshot})
	case !isForbidden(err):
		s.snapshotFails(fmt.Sprintf("BGSAVE returns %.100q", refusal))
	case known && savesSoon(words[1:], info):
		s.warn("a server refuses BGSAVE, so a move waits for its next own snapshot: permit BGSAVE")
		p.waits = state.Condition{Code: state.AwaitsOwnSnapshot}
	default:
		s.warn("a server refuses BGSAVE, so a move does not wait for a snapshot of its keys")
		return state.Condition{}, nil
	}
	return p.waits, nil
}

func (s *Securing) snapshotFails(cause string) {
	s.warn("a server cannot save a snapshot, so the keys that move there also stay on their former servers", "cause", cause)
	s.snapshot.waits = state.Condition{Code: state.SnapshotFails, Detail: cause}
}

// hasSucceeded reports whether a snapshot with the keys is complete. The status alone does not tell, because it stays ok if a snapshot
// is cancelled. The time alone can miss one, because it counts seconds.
func (p *snapshot) hasSucceeded(info serverinfo.Info) bool {
	switch {
	case !p.watched:
		return false
	case p.lastSave == serverinfo.Unknown:
		return p.started && info.Number("rdb_bgsave_in_progress") == 0 && info.Text("rdb_last_bgsave_status") == "ok"
	}
	return info.Count("rdb_last_save_time") != p.lastSave || info.Count("rdb_changes_since_last_save") < p.changes
}

// savesSoon reports whether one of a server's save points, which are pairs of seconds and changes, makes it save within securePatience
// without a further write.
func savesSoon(points []string, info serverinfo.Info) bool {
	for ; len(points) >= 2; points = points[2:] {
		seconds, errSeconds := strconv.ParseFloat(points[0], 64)
		changes, errChanges := strconv.ParseInt(points[1], 10, 64)
		isValid := errSeconds == nil && errChanges == nil
		if isValid && seconds <= securePatience.Seconds() && changes <= info.Number("rdb_changes_since_last_save") {
			return true
		}
	}
	return false
}

// replyText returns the text of an error that a server has returned, through a Controller's World or through go-redis.
func replyText(err error) (text string, isReply bool) {
	var own remote.ReplyError
	if errors.As(err, &own) {
		return string(own), true
	}
	var foreign interface {
		error
		RedisError()
	}
	if errors.As(err, &foreign) {
		return foreign.Error(), true
	}
	return "", false
}

// isForbidden reports whether err says that a server will never execute a command. A bare ERR is a fork that has failed.
func isForbidden(err error) bool {
	text, isReply := replyText(err)
	return isReply && strings.TrimSpace(text) != "ERR" && resp.IsUnsupported(text)
}

// isAboutChild reports whether an error of BGSAVE says that a snapshot or a rewrite has just begun.
func isAboutChild(text string) bool {
	return strings.Contains(text, "in progress") || strings.Contains(text, "child process")
}

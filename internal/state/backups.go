package state

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Backups is what a managed pool remembers of its backups and restores. No decision about its keys depends on it. All times are from
// the clock of the proxy that has stored them.
type Backups struct {
	// OfCounters is set in a cache, which only remembers the regular backups of the quorums beside it.
	OfCounters bool `json:"of_counters,omitempty"`
	// LastSuccess is when the latest backup was complete, or zero. Keys is the number of its keys.
	LastSuccess time.Time `json:"last_success,omitzero"`
	Keys        int64     `json:"keys"`
	// LacksQuorum is that of the latest backup's BackupEvent.
	LacksQuorum string `json:"lacks_quorum,omitempty"`
	// Due is when the lack of a newer backup becomes a warning, or zero if none is expected.
	Due time.Time `json:"due,omitzero"`
	// Attempt is zero unless Due is.
	Attempt BackupAttempt `json:"attempt,omitzero"`
	// WarnAfter is the latest BackupEvent.WarnAfter that was not nil.
	WarnAfter *int64 `json:"warn_after_seconds,omitempty"`
	// Fall stays until an operator dismisses it.
	Fall KeyFall `json:"fall,omitzero"`
	// Accepted is the latest dismissal of a fall.
	Accepted AcceptedKeys `json:"accepted,omitzero"`
	// Restores has those that have begun and are not complete, the oldest first. Its elements must not be changed.
	Restores []OpenRestore `json:"incomplete_restores,omitempty"`
}

// KeyFall is a sharp fall in the number of keys between two backups. At is the time of the later one.
type KeyFall struct {
	At   time.Time `json:"at"`
	From int64     `json:"from"`
	To   int64     `json:"to"`
}

// AcceptedKeys says when an operator has accepted all falls so far, and how many keys the latest backup had then. At always grows.
type AcceptedKeys struct {
	At   time.Time `json:"at"`
	Keys int64     `json:"keys"`
}

// OpenRestore is a restore that runs, or was interrupted. Files and Saved are as in BackupEvent.
type OpenRestore struct {
	Began time.Time `json:"began"`
	Files string    `json:"files"`
	Saved int64     `json:"saved,omitempty"`
}

// Source names the files for an operator.
func (r OpenRestore) Source() string {
	if r.Saved == 0 {
		return "a backup"
	}
	return "the backup from " + time.Unix(r.Saved, 0).UTC().Format(time.DateTime) + " UTC"
}

const (
	// DefaultWarnAfter suits daily backups. MaxWarnAfter is the limit.
	DefaultWarnAfter = 36 * time.Hour
	MaxWarnAfter     = 366 * 24 * time.Hour
	// maxOpenRestores limits Backups.Restores, and maxRestoreID the bytes of BackupEvent.Files.
	maxOpenRestores = 8
	maxRestoreID    = 32
	// maxQuorumName limits the bytes of BackupEvent.LacksQuorum.
	maxQuorumName = 64
)

// IsSharpFall reports whether more than 30 % of the keys have gone. Fewer than ten only count if they were all.
func IsSharpFall(from, to int64) bool {
	lost := from - to
	return float64(lost) > 0.3*float64(from) && (lost >= 10 || to == 0)
}

// IsOverdue reports whether an expected backup is missing.
func (b Backups) IsOverdue(now time.Time) bool {
	return b.Attempt.Failed || !b.Deadline().IsZero() && now.After(b.Deadline())
}

// Deadline returns when a backup is overdue, or zero if none is expected.
func (b Backups) Deadline() time.Time {
	if b.Due.IsZero() {
		return b.Attempt.Due
	}
	return b.Due
}

// LacksKeys reports whether there is a Fall, and the latest backup still shows it.
func (b Backups) LacksKeys() bool { return IsSharpFall(b.Fall.From, b.Keys) }

// BackupEvent is a change of Backups that a command asks for.
type BackupEvent struct {
	Action BackupAction `json:"action"`
	// Keys is the number of keys in a saved backup. FellFrom is that of its predecessor if the command has found a fall itself, or 0.
	Keys     int64 `json:"keys,omitempty"`
	FellFrom int64 `json:"fell_from,omitempty"`
	// LacksQuorum names a quorum with counters or fencing numbers that a saved backup does not have, or is "".
	LacksQuorum string `json:"lacks_quorum,omitempty"`
	// WarnAfter is the seconds after which a saved backup is overdue, 0 for never, or nil for as before.
	WarnAfter *int64 `json:"warn_after,omitempty"`
	// Files identifies the files of a restore, so that the restore of one node does not count for that of the pool.
	Files string `json:"files,omitempty"`
	// Saved is when the newest of these files was saved, by its own account, in Unix seconds. It is 0 if that is unknown.
	Saved int64 `json:"saved,omitempty"`
}

// BackupAction is the kind of a BackupEvent.
type BackupAction string

// The actions. Those that dismiss a finding end with its kind.
const (
	BackupSaved      BackupAction = "saved"
	BackupRunning    BackupAction = "running"
	BackupFailed     BackupAction = "failed"
	RestoreBegun     BackupAction = "restore_begun"
	RestoreCompleted BackupAction = "restore_completed"
	DismissOverdue   BackupAction = "dismiss_backup_overdue"
	DismissFall      BackupAction = "dismiss_keys_fell"
	DismissRestores  BackupAction = "dismiss_restore_incomplete"
)

// Check returns an error if the event is invalid.
func (e BackupEvent) Check() error {
	actions := []BackupAction{BackupSaved, BackupRunning, BackupFailed, RestoreBegun, RestoreCompleted, DismissOverdue, DismissFall, DismissRestores}
	longest := int64(MaxWarnAfter / time.Second)
	switch {
	case !slices.Contains(actions, e.Action):
		return fmt.Errorf("action must be one of %v", actions)
	case e.Keys < 0 || e.FellFrom < 0:
		return errors.New("keys and fell_from must not be negative")
	case e.WarnAfter != nil && (*e.WarnAfter < 0 || *e.WarnAfter > longest):
		return fmt.Errorf("warn_after must be 0 to %d seconds", longest)
	case len(e.LacksQuorum) > maxQuorumName:
		return fmt.Errorf("lacks_quorum must have at most %d bytes", maxQuorumName)
	case len(e.Files) > maxRestoreID:
		return fmt.Errorf("files must have at most %d bytes", maxRestoreID)
	}
	return nil
}

// NeedsDurablePool reports whether the event is about the keys of a pool.
func (e BackupEvent) NeedsDurablePool() bool {
	return e.Keys > 0 || e.FellFrom > 0 || !slices.Contains([]BackupAction{BackupSaved, BackupRunning, BackupFailed, DismissOverdue}, e.Action)
}

// BackupRecord is Backups as the markers and the plan store it.
type BackupRecord struct {
	// PoolID keeps a pool that has begun with another's dumps from claiming its backups.
	PoolID string `json:"pool_id"`
	// Revision grows with each event. It follows the clock, so that it also exceeds that of a record on a server that is out.
	Revision int64 `json:"revision"`
	Backups
}

// After returns the record after a valid event.
func (r BackupRecord) After(e BackupEvent, now time.Time) BackupRecord {
	now = now.UTC().Truncate(time.Millisecond)
	r.Revision = max(r.Revision+1, now.UnixMilli())
	others := slices.DeleteFunc(slices.Clone(r.Restores), func(open OpenRestore) bool { return open.Files == e.Files })
	switch e.Action {
	case BackupSaved:
		r.addSuccess(e, now)
	case BackupRunning, BackupFailed:
		r.addAttempt(e, now)
	case RestoreBegun:
		r.Restores = append(others[:min(len(others), maxOpenRestores-1)], OpenRestore{Began: now, Files: e.Files, Saved: e.Saved})
	case RestoreCompleted:
		r.Restores = others
	case DismissOverdue:
		r.Due, r.Attempt, r.LacksQuorum = time.Time{}, BackupAttempt{}, ""
	case DismissFall:
		r.Fall = KeyFall{}
		if !now.After(r.Accepted.At) { // the clock has gone back
			now = r.Accepted.At.Add(time.Millisecond)
		}
		r.Accepted = AcceptedKeys{At: now, Keys: r.Keys}
	case DismissRestores:
		r.Restores = nil
	}
	return r
}

func (b *Backups) addSuccess(e BackupEvent, now time.Time) {
	// While the keys are missing, the first fall says which backup has them.
	if from := max(b.Keys, e.FellFrom); IsSharpFall(from, e.Keys) && !b.LacksKeys() {
		b.Fall = KeyFall{At: now, From: from, To: e.Keys}
	}
	b.LastSuccess, b.Attempt = now, BackupAttempt{}
	b.Keys, b.LacksQuorum = e.Keys, e.LacksQuorum
	if e.WarnAfter != nil {
		b.WarnAfter = e.WarnAfter
	}
	switch {
	case b.WarnAfter == nil:
		b.Due = now.Add(DefaultWarnAfter)
	case *b.WarnAfter == 0:
		b.Due = time.Time{}
	default:
		b.Due = now.Add(time.Duration(*b.WarnAfter) * time.Second)
	}
}

// word returns the record as the value of a word in an Annex. r may be nil.
func (r *BackupRecord) word() string {
	if r == nil {
		return ""
	}
	text, _ := json.Marshal(r) // only fails after the year 9999
	return base64.RawURLEncoding.EncodeToString(text)
}

// parseBackupRecord is the inverse of word. It returns nil for a damaged record, which must not keep a pool from starting.
func parseBackupRecord(word string) (r *BackupRecord) {
	text, err := base64.RawURLEncoding.DecodeString(word)
	if err != nil || json.Unmarshal(text, &r) != nil {
		return nil
	}
	return r
}

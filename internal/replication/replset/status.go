package replset

import (
	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// Status is what a server of a node says about its role and its data. It does not change once it is in a Result.
type Status struct {
	Address string
	// Err is why the server has not said it. Refuses is set if Err is its reply. Life is the code for an Err that only a running server
	// causes, such as state.Loading, or "". IsSilent is set if nothing at all has come back, as in a stall. The other fields are zero then.
	Err      error
	Refuses  bool
	Life     state.Code
	IsSilent bool
	RunID    string

	IsReplica    bool
	Linked       bool   // it is a replica, and gets the stream
	Syncing      bool   // it is a replica, and gets or loads a full copy
	MayAwaitDisk bool   // it is Syncing, and would answer just the same while its disk stalls
	Loading      bool   // it loads a file or a full copy
	NeverLinked  bool   // it is a replica, and has had no link since it became one
	Upstream     string // the address that a replica was told to follow
	FollowsName  bool   // Upstream has a host name, which the replica must resolve whenever it has lost its link
	Followers    int    // the number of its own replicas that have lately confirmed their offsets
	FullCopies   int64  // how many full copies it has been asked for
	// Receivers counts its replicas that wait for a full copy, get it or load it, and Tools the backups that fetch one.
	Receivers, Tools int
	// Of its Receivers, Saving wait for its fork or for what that has yet to save, and Streaming get the stream beside that.
	Saving, Streaming int
	// Copied is how far a replica has got with its full copy, in bytes. It only falls when a copy ends.
	Copied int64
	// Received counts all bytes that a replica has got from primaries, and Buffered those of the stream that wait for the end of its
	// copy. ReadOffset is like Offset, but includes a command that is still arriving.
	Received, Buffered, ReadOffset int64
	// ReplID is the replication ID of its stream, and Offset how much of it the server has executed. It has left the stream
	// PreviousReplID at the offset ForkedAt.
	ReplID, PreviousReplID string
	Offset, ForkedAt       int64
	// BacklogFrom is the first offset that it can still send to a replica. It keeps at least the last BacklogSize bytes.
	BacklogFrom, BacklogSize int64
	Counters                 state.Counters
	Saves                    traits.Saves
	// ErrorReplies counts the errors that it has sent to any client. It is negative if the server does not tell.
	ErrorReplies int64
	// Failures is nil unless it was asked for. It is from the same moment as the Counters.
	Failures Failures
	// AnnouncesStop is set if it has state.StopSetting, and the pool heeds that.
	AnnouncesStop bool
	// Yields is the same for state.YieldValue.
	Yields bool

	// Poll does not set the other fields, nor Counters.Reset. Marker is that of any pool, or nil. Keys counts all but Ringmain's own.
	Marker *state.Marker
	Keys   int64
	// Writes is its write counter, or 0.
	Writes int64
	// CannotSave is set if it answers writes with MISCONF.
	CannotSave bool
}

func (s *Status) answers() bool { return s.Err == nil }

// isEmpty reports whether the server has nothing of any pool.
func (s *Status) isEmpty() bool { return s.Marker == nil && s.Keys == 0 }

// record returns the Replication in the server's marker, or nil.
func (s *Status) record() *state.Replication {
	if s.Marker == nil {
		return nil
	}
	return s.Marker.Replication
}

func (s *Status) progress() state.Progress { return state.ProgressOf(s.Marker, s.Writes) }

// dropMarker makes the server's marker count as a mere key.
func (s *Status) dropMarker() {
	s.Marker = nil
	s.Keys++
}

// position returns how much of a replication stream the server has, or -1 if that is not known.
func (s *Status) position(id string) int64 {
	switch id {
	case "":
	case s.ReplID:
		return s.Offset
	case s.PreviousReplID:
		return s.ForkedAt
	}
	return -1
}

// follows reports whether the server gets the stream of a primary.
func (s *Status) follows(primary *Status) bool {
	return s.IsReplica && s.Linked && s.ReplID == primary.ReplID
}

// canResume reports whether the server can follow a primary without a full copy.
func (s *Status) canResume(primary *Status) bool {
	isPrefix := s.ReplID == primary.ReplID || s.Offset <= primary.position(s.ReplID)
	return s.follows(primary) || isPrefix && s.Offset+1 >= primary.BacklogFrom
}

// IsStillAt reports whether a replica's link has made no progress since an earlier status.
func (s *Status) IsStillAt(earlier *Status) bool {
	isSameLink := s.IsReplica && s.Upstream == earlier.Upstream && s.Linked == earlier.Linked && s.Syncing == earlier.Syncing
	return isSameLink && !s.Loading && s.Copied == earlier.Copied && s.ReadOffset == earlier.ReadOffset &&
		(!s.Linked || s.Received == earlier.Received)
}

// trouble returns why a server has not answered.
func (s *Status) trouble() state.Condition {
	switch {
	case s.Life == state.TLSFails:
		return state.Condition{Code: s.Life}
	case s.Life != "":
		return state.Condition{Code: s.Life, Detail: s.Err.Error()}
	case s.Refuses:
		return state.Condition{Code: state.RefusesCommand, Detail: s.Err.Error()}
	}
	return state.Condition{Code: state.NoAnswer}
}

// UnrelatedTo returns a condition if the server has keys that nothing connects to a primary. s must be the result of Inspect.
func (s *Status) UnrelatedTo(primary *Status) state.Condition {
	hasOnlyItsWrites := s.position(primary.ReplID) >= s.Offset           // otherwise, it has been promoted and written to
	isKept := s.Marker != nil && s.Marker.KeepsData && s.record() == nil // it has left the pool, and has missed its note
	if s.Keys == 0 || s.Marker != nil && !isKept || hasOnlyItsWrites || primary.position(s.ReplID) >= 0 {
		return state.Condition{}
	}
	return state.Condition{Code: state.UnrelatedData, Keys: s.Keys}
}

// CatchesUp reports whether the replica with an entry has got as far as a status of its primary. If it is hopeless, it never will
// without a gap.
func (s *Status) CatchesUp(entry state.Replica, primary *Status) (reached, hopeless bool) {
	if s.RunID != entry.RunID || auditAfter(entry.Audit, s).Gap.IsProven() {
		return false, true
	}
	return s.follows(primary) && s.Offset >= primary.Offset, false
}

// IsPrimaryOf returns an error unless the server has answered, and is the process that a record has as the primary.
func (s *Status) IsPrimaryOf(r *state.Replication) error {
	if s.answers() && s.RunID != r.Primary {
		return ErrRestarted
	}
	return s.Err
}

// declinesRole reports whether the server does not want to be the primary.
func (s *Status) declinesRole() bool { return s.AnnouncesStop || s.Yields }

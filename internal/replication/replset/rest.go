package replset

import (
	"slices"
	"time"

	"ringmain/internal/state"
)

// This file spares the servers of an idle node the questions whose answers no client waits for. The primary is polled as often as ever,
// and its poll shows when these answers matter again.

const (
	// restTime is the longest pause between two polls of a replica that has nothing to do.
	restTime = 500 * time.Millisecond
	// rightsTime is the longest pause between two checks of the account's rights for the write counter.
	rightsTime = 10 * time.Second
)

// stream is what the poll of a primary shows of its replicas' work.
type stream struct {
	offset, fullCopies int64
	followers          int
}

func streamOf(primary *Status) stream {
	return stream{primary.Offset, primary.FullCopies, primary.Followers}
}

// rest says until when a replica that has all of a stream need not be polled.
type rest struct {
	stream stream
	until  time.Time
}

// restAfter returns the rest of a replica that has no fault. It is zero if the replica has work left.
func restAfter(e *evidence) rest {
	if !e.found.follows(e.primary) || e.found.Offset < e.primary.Offset {
		return rest{}
	}
	return rest{streamOf(e.primary), e.since.Add(restTime)}
}

// rests reports whether the poll of a replica can be left out after this look at its primary.
func (n *Node) rests(entry state.Replica, l look) bool {
	w := n.watchOf(entry.Address)
	isUnchanged := n.now.Before(w.rest.until) && w.rest.stream == streamOf(l.primary)
	isMissed := !w.missed.IsZero() || slices.Contains(n.view.Missed, entry.Address)
	isSettled := entry.State == state.ReplicaInSync && !n.record.IsUnsaved(entry.Address) && !isMissed
	// Reads wait for a replica without moving the stream, and refusals.go compares the errors of both servers from poll to poll.
	isWatched := n.record.Readable || n.hasModules() || n.order != nil
	return isUnchanged && isSettled && !isWatched && n.now.Before(w.review)
}

// rights is the latest check in which a primary has allowed all that the write counter needs.
type rights struct {
	runID        string
	errorReplies int64
	until        time.Time
}

// holdFor reports whether the rights need no check: a write that a primary does not let raise the counter gets an error reply.
func (r rights) holdFor(primary *Status, now time.Time) bool {
	return r.runID == primary.RunID && primary.ErrorReplies >= 0 && r.errorReplies == primary.ErrorReplies && now.Before(r.until)
}

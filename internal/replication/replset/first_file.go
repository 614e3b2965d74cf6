package replset

import (
	"log/slog"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file follows a full copy to the disk. Until a server has written its first file, a restart brings back its data from before the
// copy, whatever its appendfsync says. Only planned steps wait for that file.
//
// No server tells that it has had a full copy, and it can fetch one by itself, even while no proxy runs. But its primary counts them.

// noteCopy updates the Copy of a replica that is not out. primary is what the primary has said just before.
func (n *Node) noteCopy(entry state.Replica, found, primary *Status) {
	setup, own := n.record.Setup(found.Address), n.Traits(found.Address)
	isReviewed := own.RunID == found.RunID
	saves := found.Saves.AppendOnly || isReviewed && own.Saving == traits.SavesSnapshots
	if found.RunID != entry.RunID || !found.follows(primary) || setup.RunID != found.RunID && !isReviewed {
		return
	}
	next := setup.Copy
	if saves && (next.Source != primary.RunID || next.Count != primary.FullCopies) {
		next.Source, next.Count = primary.RunID, primary.FullCopies
		if primary.FullCopies > 0 && n.mayFollowCopy(entry, found) {
			next.Unsaved, next.Save = true, firstSave(found.Saves)
		}
	}
	n.followFirstFile(found, next)
	if entry.State == state.ReplicaInSync {
		n.noteRewrite(found)
	}
}

// notePrimaryCopy updates the Copy of the primary in use, which may have been promoted without its first file.
func (n *Node) notePrimaryCopy(primary *Status) {
	if n.record.IsUnsaved(primary.Address) {
		n.followFirstFile(primary, n.record.Setup(primary.Address).Copy)
	}
	n.noteRewrite(primary)
}

// rewrite identifies a rewrite of an append-only file.
type rewrite struct {
	runID  string
	number int64
}

// noteRewrite remembers the rewrite that runs on a server which has all writes. A full copy would end it, and begin another one.
func (n *Node) noteRewrite(found *Status) {
	if found.Saves.AppendOnly && found.Saves.Running {
		n.profileOf(found.Address).rewrite = rewrite{found.RunID, found.Saves.Begun}
	}
}

// mayFollowCopy reports whether a full copy that the primary has just counted may be this replica's, rather than another's or a backup.
func (n *Node) mayFollowCopy(entry state.Replica, found *Status) bool {
	if !found.Saves.AppendOnly {
		return entry.State != state.ReplicaInSync
	}
	return !found.Saves.Running || n.profileOf(found.Address).rewrite != rewrite{found.RunID, found.Saves.Begun}
}

// firstSave returns the number of the first save that has a copy which the server has just loaded. A snapshot that runs may be older.
func firstSave(s traits.Saves) int64 {
	if s.AppendOnly && s.Running {
		return s.Begun
	}
	return s.Begun + 1
}

// hasSaved reports whether the save with a number, or a later one, has succeeded. A server tries again until it has an append-only file.
func hasSaved(s traits.Saves, number int64) bool {
	ended := s.Begun
	if s.Running {
		ended--
	}
	return ended >= number && !s.Failed || s.AppendOnly && !s.Running && !s.Scheduled
}

// followFirstFile records the next Copy of a server, without its wait if that has ended. A server with snapshots is asked for one,
// because its next save point may never come.
func (n *Node) followFirstFile(found *Status, next state.Copy) {
	s, own := found.Saves, n.Traits(found.Address)
	hasStoppedSaving := !s.AppendOnly && own.RunID == found.RunID && (own.Saving == traits.SavesNothing || own.Saving == traits.SavesNoLog)
	if hasSaved(s, next.Save) || hasStoppedSaving {
		next.Unsaved, next.Save = false, 0
	}
	next.Save = min(next.Save, s.Begun+1) // after CONFIG RESETSTAT
	n.setCopy(found, next)
	p := n.profileOf(found.Address)
	if !next.Unsaved || s.AppendOnly || s.Running || s.Failed || n.now.Before(p.saveFrom) {
		return
	}
	p.saveFrom = n.now.Add(reviewInterval)
	n.ask(SaveCopy{Address: found.Address}, func(r Result) {
		if setup := n.record.Setup(found.Address); r.Skipped && setup.RunID == found.RunID {
			n.setCopy(found, state.Copy{Source: setup.Copy.Source, Count: setup.Copy.Count})
		}
	})
}

func (n *Node) setCopy(found *Status, next state.Copy) {
	setup := n.record.Setup(found.Address)
	if setup.RunID != found.RunID {
		setup = state.Setup{Address: found.Address, RunID: found.RunID}
	}
	if next == setup.Copy {
		return
	}
	switch {
	case next.Unsaved == setup.Copy.Unsaved, !found.Saves.AppendOnly:
	case next.Unsaved:
		n.log(slog.LevelInfo, "a server writes its first append-only file, and planned failovers wait for that", "server", found.Address)
	default:
		n.log(slog.LevelInfo, "a server has written its first append-only file", "server", found.Address)
	}
	setup.Copy = next
	n.setSetup(setup)
}

// awaitsDisks reports whether the order is a planned step. No server that announces its stop waits for a disk, and no client does.
func (n *Node) awaitsDisks() bool {
	return n.order.Ticket != 0 && !n.Traits(n.entry.Address).StopsWrites
}

// mayStopReplica returns a state.Refusal if the node would have no copy on a disk without the replica at an address.
func (n *Node) mayStopReplica(address string) error {
	isSaved := func(entry state.Replica) bool { return entry.Address != address && !n.isUnsaved(entry.Address) }
	if !n.isUnsaved(n.entry.Address) || n.record.Replica(address).State != state.ReplicaInSync ||
		slices.ContainsFunc(n.record.InSync(), isSaved) {
		return nil
	}
	return n.refusal("still needs the server at %s: %s", address, n.explainUnsaved(n.entry.Address))
}

// isUnsaved reports whether a restart may not bring back the data of the server at an address.
func (n *Node) isUnsaved(address string) bool {
	return n.record.IsUnsaved(address) || slices.Contains(n.view.NeedRewrite, address)
}

func (n *Node) explainUnsaved(address string) string {
	if !n.record.IsUnsaved(address) {
		return "the server at " + address + " " + n.clause(state.Condition{Code: state.NeedsRewrite})
	}
	return "the server at " + address + " " + n.clause(state.Condition{Code: state.WritesFirstFile}) + ", so wait: ringmain status shows its progress"
}

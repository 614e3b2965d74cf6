package advice

import (
	"fmt"

	"ringmain/internal/state"
)

// This file has the clauses about any server of a pool. Each function returns "" for the codes of the others.

func ofHealth(_ Subject, c state.Condition) string {
	switch c.Code {
	case state.RefusesConnections:
		return "refuses connections"
	case state.Unreachable:
		return "cannot be reached (" + c.Detail + ")"
	case state.Loading:
		return withProgress("is loading its data", c)
	case state.KeepsRestarting:
		return "keeps restarting before it has loaded its data"
	case state.BusyWithScript:
		return "is busy with a script"
	case state.TooManyClients:
		return "accepts no more connections (maxclients)"
	case state.NeedsPassword:
		return "refuses the proxy's login (it asks for a password)"
	case state.WrongPassword:
		return "refuses the proxy's login (wrong user or password)"
	case state.TLSFails:
		if c.Detail == "" {
			return "fails the TLS handshake with the proxy"
		}
		return "fails the TLS handshake with the proxy (" + c.Detail + ")"
	case state.AnswersWithError:
		return "answers with an error (" + c.Detail + ")"
	case state.IsSentinel:
		return "is a sentinel, which stores no keys: to ask it for the primary, use discovery: sentinel"
	case state.IsReplica:
		return "is a replica, where a primary is expected"
	case state.OrphanedReplica:
		return "is a replica that has lost its primary"
	case state.RoleUnchecked:
		return "has yet to show that it is a replica"
	case state.RoleUnknown:
		return "does not tell whether it is a replica"
	case state.IsPrimary:
		return "is a primary, where a replica is expected"
	case state.StillCopying:
		return withProgress("is still copying its primary's data", c)
	case state.LostItsPrimary:
		return "has lost its primary"
	}
	return ""
}

func ofFleet(_ Subject, c state.Condition) string {
	switch c.Code {
	case state.NoPermit:
		return "cannot be used: this proxy does not reach a majority of the pool's servers"
	case state.PlanUnconfirmed:
		return "cannot be used: not all its servers confirm the fleet's plan to this proxy"
	case state.ChangeUnfinished:
		return "cannot be used yet: its drain or return has not finished"
	case state.ListUnfinished:
		return "cannot be used yet: the change of the list of servers has not finished"
	}
	return ""
}

func ofUse(_ Subject, c state.Condition) string {
	switch c.Code {
	case state.InUse:
		return "is in use"
	case state.Back:
		return "is back"
	case state.NotInUseYet:
		return "is not in use yet"
	case state.AnswersAgain:
		return "answers again, but is not in use yet"
	case state.Drained:
		return "is drained"
	case state.Undrained:
		return "is no longer drained, but not in use yet"
	case state.Refilling:
		return "is no longer drained, and is getting its keys back"
	case state.TakeoverRefused:
		return "could not be taken over: " + c.Detail
	case state.MarkerUnconfirmed:
		return "has not confirmed its marker"
	case state.LoadedOtherData:
		return "has loaded other data"
	case state.TakenByOtherPool:
		return belongsTo(c)
	case state.QuorumServer:
		return "has an address that leads to a server of a quorum, which no cache or durable pool uses or empties. Bring back the node's own server, or correct the address"
	case state.OtherLayout:
		return "has another record of the pool's servers than this proxy, so other servers may have its keys now. " +
			"List all servers of the pool in nodes, then restart Ringmain"
	}
	return ""
}

func belongsTo(c state.Condition) string {
	return fmt.Sprintf("belongs to another pool, which is called %.64q and has the servers %s", c.Name, c.Servers)
}

func adoptCommand(about Subject) string { return about.command("adopt " + about.Pool) }

// emptyCommand returns the command that empties the server, with what it deletes.
func emptyCommand(about Subject, c state.Condition) string {
	what := "its data"
	if c.Keys != 0 {
		what = "its " + Counted(c.Keys, "key")
	}
	return fmt.Sprintf("%s (to delete %s, and the data of any other server that waits)", about.command("adopt "+about.Pool+" --empty"), what)
}

func ofData(about Subject, c state.Condition) string {
	isDurable := c.Refuge == 0
	adopt, empty := adoptCommand(about), emptyCommand(about, c)
	switch c.Code {
	case state.OtherPool:
		if !isDurable && c.Keys > 0 {
			adopt += fmt.Sprintf(" (which deletes those of its %s that this list places elsewhere)", Counted(c.Keys, "key"))
		}
		return takeFromOtherPool(c, adopt)
	case state.ReusedByOtherPool:
		return takeFromOtherPool(c, empty)
	case state.Stranger:
		if c.Keys == 0 {
			return "has an address that leads to another server now, which is empty, but has had keys without this pool's marker. " +
				"Bring back the node's own server, or correct the address. If no other application uses that one, run: " + empty
		}
		if c.Cause == state.KeysOfOtherNode {
			return "has an address that seems to lead to another application's server now, because most of its keys do not belong there. " +
				"Bring back the node's own server, or correct the address. If nobody needs that data, run: " + empty
		}
		refused := ""
		if c.Detail != "" {
			refused = "They cannot be adopted: " + c.Detail + ". "
		}
		return "has an address that leads to another server now, with keys but without this pool's marker. " + refused +
			"Bring back the node's own server, or correct the address. If nobody needs that data, run: " + empty
	case state.ForeignData:
		if c.Name != "" {
			return fmt.Sprintf("%s. Otherwise, run: %s (to use its cached values, but give up the other keys), or: %s", UnlistedDatabase(c.Name), adopt, empty)
		}
		others := "delete the others"
		if isDurable {
			others = "keep the others as strays"
		}
		return fmt.Sprintf("holds data that is not known to be this pool's. Run: %s (to use the keys that this list "+
			"places there, and %s), or: %s", adopt, others, empty)
	case state.ForeignRefuge:
		return fmt.Sprintf("holds foreign keys in database %d, the refuge_database. Delete them and run: %s "+
			"(to use the other data), or run: %s", c.Refuge, adopt, empty)
	case state.OtherNodesData:
		return fmt.Sprintf("holds the data of node %q: compare the addresses. To use it all the same, run: %s, and then: %s",
			c.Name, adopt, about.command("rehome "+about.Pool))
	case state.PossiblyStale:
		when := "only if they are current"
		if isDurable { // it has no better ones
			when = "to use them, as after a restore"
		}
		return fmt.Sprintf("%s. Its values may be old. Run: %s (%s), or: %s", Clause(about, c.Underlying()), adopt, when, empty)
	case state.Stale:
		return fmt.Sprintf("has old values, and it is not known which: %s. Run: %s", c.Detail, empty)
	}
	return ""
}

// UnlistedDatabase is the clause for a server that is new to a cache, and has keys outside its databases. The way to accept that follows.
func UnlistedDatabase(number string) string {
	return "has keys in database " + number + ", which is not among the cache's databases, but would be emptied with them. " +
		"If they must stay, use another server"
}

func takeFromOtherPool(c state.Condition, command string) string {
	if !c.Claimed {
		return belongsTo(c) + ". Correct the address. If that pool is gone, run: " + command
	}
	return fmt.Sprintf("%s. Correct the address. If that pool is gone, delete the key %s in database %d there, and run: %s",
		belongsTo(c), state.MarkerKey, c.Refuge, command)
}

func ofDoubt(_ Subject, c state.Condition) string {
	const elsewhere = ", and clients may have written its keys elsewhere"
	switch c.Code {
	case state.MarkerMissing:
		return "has lost its marker"
	case state.MarkerMayBeEvicted:
		return "may have evicted its marker, so it may have been out of use when Ringmain last ran"
	case state.NeverMarked:
		return "has no marker yet"
	case state.Replaced:
		return "has been restarted or replaced"
	case state.UnprovenCopy:
		return "has a copy of this pool's data, but is not known to have every write of the server that it replaces"
	case state.ReplacesOutServer:
		return "replaces a server that was out of use" + elsewhere
	case state.MayHaveMissedMove:
		return "may have missed the end of a move, and a server that would know does not answer"
	case state.TooFewMarkers:
		return "may have been out of use when Ringmain last ran: too few servers have the same marker"
	case state.OutAtLastRun:
		return "was out of use when Ringmain last ran" + elsewhere
	case state.OutAtStart:
		return "was out of use when Ringmain began to use the pool" + elsewhere
	case state.OutWithoutRecord:
		if c.Detail == "" {
			return "was out of use, and the keys that were written in the meantime are not known"
		}
		return "was out of use, and " + c.Detail
	case state.OutWithFlush:
		return "was out of use, and on_node_return is flush"
	case state.KeysOfOtherNode:
		return "has a new address, but seems to hold the keys of another node: compare the addresses"
	case state.Relisted:
		return "was in the pool before, and an operator has put it into the list again"
	case state.UnusedBeforeReload:
		return "was not in use as this node before the reload"
	case state.OtherServerAtReload:
		return "is not the server that this node had before the reload"
	case state.UnsweptLeftovers:
		return "still had leftovers of an earlier list when keys moved again"
	case state.NewInPool:
		return "is new in the pool"
	case state.Unsearched:
		return "could not be searched for leftovers when the pool began to reroute"
	case state.UnsweptAtNewRefuge:
		return "still had leftovers of an earlier list when the refuge_database changed"
	case state.FailedAtNewRefuge:
		return "failed or was restarted while the refuge_database changed"
	case state.LeftWithData:
		return "has left a pool with its keys, and has missed all later writes"
	case state.ExposesHiddenKeys:
		return "has come back with data from before the latest move, which has copies or strays that clients would now see"
	}
	return ""
}

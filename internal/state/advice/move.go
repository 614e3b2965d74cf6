package advice

import (
	"fmt"

	"ringmain/internal/state"
)

const keysStay = "the keys stay on their former servers, too, "

// MoveWaits says what a move waits for, or is "" for no condition.
func MoveWaits(c state.Condition) string {
	switch c.Code {
	case "":
		return ""
	case state.AwaitsCluster:
		return keysStay + "until a node of the Redis Cluster answers"
	case state.AwaitsClients:
		return ClientsStopMove(c.Detail)
	case state.AwaitsOutsiders:
		return "no key moves while " + c.Detail + ". " + OutsiderAdvice + ". The move then goes on by itself"
	}
	return keysStay + whileSecuring(c)
}

// SwitchWaits is MoveWaits before the switch. An Address is that of the node's replica which has yet to save its copies.
func SwitchWaits(c state.Condition) string {
	if c.IsZero() {
		return ""
	}
	where := ""
	if c.Address != "" {
		where = " on the replica at " + c.Address
	}
	return fmt.Sprintf("the switch waits until the copies are saved%s: node %q %s", where, c.Node, Clause(Subject{}, c))
}

// ArrivalWaits is MoveWaits for a move to a Redis Cluster, whose nodes have addresses for names.
func ArrivalWaits(c state.Condition) string {
	if c.Node == "" {
		return MoveWaits(c)
	}
	return fmt.Sprintf("%swhile node %s %s", keysStay, c.Node, Clause(Subject{}, c))
}

// RehomeWaits is MoveWaits for ringmain rehome.
func RehomeWaits(c state.Condition) string {
	if c.IsZero() {
		return ""
	}
	return "the strays stay, too, " + whileSecuring(c)
}

// RestoreWaits is MoveWaits for ringmain restore.
func RestoreWaits(c state.Condition) string {
	if c.IsZero() {
		return ""
	}
	return "the keys are not safe yet, " + whileSecuring(c)
}

func whileSecuring(c state.Condition) string {
	link := "while"
	if c.Code == state.SecuringFails {
		link = "because"
	}
	return fmt.Sprintf("%s node %q %s", link, c.Node, Clause(Subject{}, c))
}

// ofMove returns the clause about a node that a move waits for.
func ofMove(_ Subject, c state.Condition) string {
	var what string
	switch c.Code {
	case state.SecuringFails:
		return "fails: " + c.Detail
	case state.AwaitsAnswer:
		what = "an answer: " + c.Detail
	case state.AwaitsReturn:
		what = "its return"
	case state.AwaitsLoading:
		what = "its data to load"
	case state.AwaitsReplicas:
		what = "its replicas"
	case state.AwaitsLostReplica:
		what = fmt.Sprintf("its replica at %s, which has disconnected: bring it back or attach another one, or the wait ends after an hour", c.Address)
	case state.AwaitsFullCopy:
		what = fmt.Sprintf("a full copy on its replica at %s, which %s: see ringmain status, or the wait ends after an hour", c.Address, c.Gap.Clause())
	case state.AwaitsAOF:
		what = "its append-only file"
	case state.AOFUnwritable:
		what = "its append-only file, which it cannot write, or has yet to rewrite: see its log, and the other findings of the status"
	case state.AwaitsSnapshot:
		what = "its snapshot"
	case state.AwaitsOwnSnapshot:
		what = "its next own snapshot, which can take an hour: permit BGSAVE for Ringmain's account, or save on the server"
	case state.SnapshotFails:
		what = fmt.Sprintf("a snapshot that succeeds (%s): see its log and correct the cause, Ringmain tries again", c.Detail)
	case state.AwaitsSentinels:
		what = "most of its sentinels to confirm its primary, and to answer SENTINEL REPLICAS"
	case state.AwaitsPromotable:
		what = "a replica that Sentinel could promote, but that is not connected: see SENTINEL REPLICAS"
	case state.AwaitsFailover:
		what = "its failover"
	default:
		return ""
	}
	return "waits for " + what
}

package state

import (
	"encoding/json"
	"strings"
)

// Releases up to 0.4.0 send a clause without a code. This file has their words, so it must not follow a rewording in package advice.

// earlierClauses has the clauses without a variable part.
var earlierClauses = map[string]Code{
	"does not answer":                                    NoAnswer,
	"has been restarted":                                 Restarted,
	"refuses connections":                                RefusesConnections,
	"is loading its data":                                Loading,
	"is busy with a script":                              BusyWithScript,
	"accepts no more connections (maxclients)":           TooManyClients,
	"refuses the proxy's login (it asks for a password)": NeedsPassword,
	"refuses the proxy's login (wrong user or password)": WrongPassword,
	"is a replica, where a primary is expected":          IsReplica,
	"is a replica that has lost its primary":             OrphanedReplica,
	"has yet to show that it is a replica":               RoleUnchecked,
	"does not tell whether it is a replica":              RoleUnknown,
	"is a primary, where a replica is expected":          IsPrimary,
	"is still copying its primary's data":                StillCopying,
	"has lost its primary":                               LostItsPrimary,
	"is in use":                                          InUse,
	"is back":                                            Back,
	"is not in use yet":                                  NotInUseYet,
	"is drained":                                         Drained,
	"is no longer drained, but not in use yet":           Undrained,
	"is no longer drained, and is getting its keys back": Refilling,
	"has not confirmed its marker":                       MarkerUnconfirmed,
	"has loaded other data":                              LoadedOtherData,
	"does not answer, and has lost its replica":          PrimaryLost,
	"has been made a replica":                            PrimaryDemoted,
	"gets another primary":                               SwitchingOver,
	"is not attached yet":                                NotAttached,
	"has been promoted by somebody else":                 PromotedByOther,
	"still follows the former primary":                   FollowsFormer,
	"has lost its link to the primary":                   LinkLost,
	"leaves the node":                                    LeavesNode,
}

const earlierWait = "is not in use, because the pool waits: "

// earlierPhrases recognises the others by their beginning and a part. The first row that fits counts.
var earlierPhrases = []struct {
	code        Code
	begins, has string
}{
	{MixedPools, earlierWait, "its nodes are from different pools"},
	{StrangeRecord, earlierWait, "which may be somebody else's"},
	{NodesRetired, earlierWait, "its nodes have been retired"},
	{NodeSilent, earlierWait, "a new pool needs all its servers"},
	{ServerJustStarted, earlierWait, "a server has just started"},
	{AwaitsBadge, earlierWait, "has not shown its own list yet"},
	{ProxyDissents, earlierWait, "with another list of servers"},
	{PlanLost, earlierWait, "follow a plan that its servers have lost"},
	{KeysUnreadable, earlierWait, "cannot be read: "},
	{KeysMisplaced, earlierWait, "has keys that this list places on other servers"},
	{NodeWaits, earlierWait, ""},
	{LayoutUndecided, "is not in use, because the servers that do not answer", ""},
	{RefusesInspection, "refuses a command that a failover needs", ""},
	{RefusesCommand, "refuses a command (", ""},
	{Unreachable, "cannot be reached (", ""},
	{AnswersWithError, "answers with an error (", ""},
	{IsSentinel, "is a sentinel, ", ""},
	{TakeoverRefused, "could not be taken over: ", ""},
	{NoPermit, "cannot be used: this proxy does not reach", ""},
	{PlanUnconfirmed, "cannot be used: not all its servers", ""},
	{ChangeUnfinished, "cannot be used yet: its drain", ""},
	{ListUnfinished, "cannot be used yet: the change", ""},
	{OtherLayout, "has another record of the pool's servers", ""},
	{ReusedByOtherPool, "belongs to another pool", " --empty (to delete"},
	{OtherPool, "belongs to another pool", "If that pool is gone"},
	{TakenByOtherPool, "belongs to another pool", ""},
	{ForeignData, "holds data that is not known to be this pool's", ""},
	{ForeignRefuge, "holds foreign keys in database", ""},
	{OtherNodesData, "holds the data of node", ""},
	{Stale, "has old values, and it is not known which", ""},
	{PossiblyStale, "", "Its values may be old"},
	{Superseded, "has been replaced by the server at", ""},
	{AwaitsServer, "waits for its server at", ""},
	{UnprovenReplica, "has lost its primary, and cannot tell", ""},
	{NoPrimary, "has no server that is a primary", ""},
	{PrimaryEmptied, "has lost the data of its primary", ""},
	{KeysElsewhere, "has no keys at", ""},
	{MixedNodes, "has servers from different nodes or pools", ""},
	{Lagging, "lags more than", ""},
	{CannotConnect, "cannot connect to the primary at", ""},
	{AboutToStop, "is about to stop", ""},
	{UnconfirmedSilent, "does not answer, and", "may have replaced the primary"},
	{UnconfirmedRestarted, "has been restarted, and", "may have replaced the primary"},
	{AttachFailed, "cannot be attached: ", ""},
	{SameAsPrimary, "is the primary itself", ""},
	{OfOtherNode, "belongs to node", ""},
	{HasLaterTerm, "has the data of a later primary", ""},
	{Diverged, "may have writes that the primary has lost", ""},
	{UnrelatedData, "holds data that is not known to be this node's", ""},
	{OldVersion, "runs Redis", "replicas need 7.0"},
	{LacksCommand, "has no command", ""},
	{ForbidsCommand, "forbids ", ""},
	{WatchedBySentinel, "is watched by a sentinel", ""},
	{DeletesBeforeLoad, "deletes its data before it has a new copy", ""},
	{HidesStaleData, "would not answer when its primary has failed", ""},
	{NeedsOwnReplicas, "could not record a failover", ""},
	{HasReplicaofInFile, "seems to have replicaof in its file", ""},
}

// translate returns the condition for a clause of an earlier release. It has the fields that decisions need, and the clause as its Text
// if that has more.
func translate(clause string) Condition {
	if code, found := earlierClauses[clause]; found || clause == "" {
		return Condition{Code: code}
	}
	c := Untyped(clause)
	clause, c.OfPrimary = strings.CutPrefix(clause, "cannot be attached, because its primary ")
	for _, row := range earlierPhrases {
		if strings.HasPrefix(clause, row.begins) && strings.Contains(clause, row.has) {
			c.Code = row.code
			break
		}
	}
	// The clause does not tell whether a server with OtherLayout waits for adoption yet. A needless warning is the safe error.
	c.Unadopted = c.Code == OtherLayout || !c.HoldsStart() && strings.Contains(clause, "ringmain adopt")
	if _, command, found := strings.Cut(clause, "stop the other servers and run: ringmain failover "); found {
		_, to, _ := strings.Cut(command, " --to ")
		c.Choice, _, _ = strings.Cut(to, " ")
	}
	return c
}

// UnmarshalJSON implements json.Unmarshaler. Earlier releases only tell by the Trouble whether a goal is Unconfirmed.
func (g *Goal) UnmarshalJSON(text []byte) error {
	type plain Goal
	err := json.Unmarshal(text, (*plain)(g))
	g.Unconfirmed = g.Paused && (g.Unconfirmed || strings.HasSuffix(g.Trouble, "ringmain reload --force"))
	return err
}

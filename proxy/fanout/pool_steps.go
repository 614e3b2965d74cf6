package fanout

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/proxy/tenant"
	"ringmain/resp"
	"ringmain/router"
)

// OnlyPlace returns the place of a pool that has a single node. scope is as for router.Snapshot.AllPlaces. A Redis Cluster never
// counts, because its map may lack a node.
func OnlyPlace(snapshot *router.Snapshot, scope router.Scope) (place router.Place, ok bool) {
	places := snapshot.AllPlaces(scope)
	if places.Count != 1 || snapshot.IsCluster(places.First) {
		return router.Place{}, false
	}
	return places.Place(0), true
}

// UsesRefuges reports whether keys of the pool that scope selects are rerouted, or a server is out so that they may be.
func UsesRefuges(snapshot *router.Snapshot, scope router.Scope) bool {
	all := snapshot.AllPlaces(scope)
	return all.Refuge != 0 && snapshot.UsedPlaces(scope, true).Count < all.Count
}

// Steps execute a command for a whole pool inside a transaction, at the only place that the command concerns.
type Steps struct {
	// Requests take the place of the command. There are none if Reply needs no server.
	Requests [][]byte
	// Reply returns the client's reply. It gets a complete reply for each request.
	Reply func(replies [][]byte) []byte
	// Slow is set if the requests can take seconds, although the command cannot.
	Slow bool
}

// MaxStepsSize is about how many bytes the requests of StepsOf take at most, besides the client's arguments.
const MaxStepsSize = 4 << 10

// StepsOf returns the Steps for any command of this package except INFO. It is called just before the transaction is sent to place,
// and does not keep args.
func StepsOf(s *session.Session, place router.Place, cmd *command.Command, args [][]byte) Steps {
	how := &Command{Kind: KindOf(cmd), Intn: rand.Int64N, Protocol: s.Client().Protocol}
	how.OwnsKey = ownsKey(s.Finder(), place.Server, func(int) router.Place { return place })
	switch {
	case s.Tenant() != nil && (cmd.Policy == command.PoolSum || cmd.Policy == command.PoolRandom):
		return tenantSteps(s, cmd, how)
	case cmd.Policy == command.PoolSum:
		return dbsizeSteps(s, place, how)
	case cmd.Policy == command.PoolRandom:
		return randomSteps(s, place, how)
	case cmd.Policy == command.PoolArrays:
		return MergedSteps(s, place, how, resp.AppendCommand(nil, args...))
	case cmd.Policy == command.PoolScan:
		return scanSteps(s, place, how, args)
	case IsFlush(cmd):
		return flushSteps(s, cmd, args)
	case cmd.Policy == command.ScriptExists:
		args = hideUnknownScripts(s, args)
	case cmd.ID() == memoryStatsID:
		return Steps{Requests: [][]byte{resp.AppendCommand(nil, args...)}, Reply: func(replies [][]byte) []byte { return MemoryStats(s, place, replies[0]) }}
	}
	changeKeptScripts(s, cmd, args)
	return Steps{Requests: [][]byte{resp.AppendCommand(nil, args...)}, Reply: firstReply}
}

func firstReply(replies [][]byte) []byte { return replies[0] }

// FailedSteps answer with an error.
func FailedSteps(text string) Steps {
	return Steps{Reply: func([][]byte) []byte { return redcon.AppendError(nil, text) }}
}

// MergedSteps returns Steps whose replies are merged as outside a transaction. If how.Kind is Sum,
// all replies but the first are subtracted.
func MergedSteps(s *session.Session, place router.Place, how *Command, requests ...[]byte) Steps {
	node := s.Servers().Server(place.Server).Name()
	return Steps{Requests: requests, Reply: func(replies [][]byte) (out []byte) {
		parts := make([]Part, len(replies))
		for i, reply := range replies {
			parts[i] = Part{Node: node, Reply: [][]byte{reply}, Subtract: i > 0}
		}
		MergeAll(func(b []byte) { out = append(out, b...) }, how, parts)
		return out
	}}
}

// dbsizeSteps need no keyCount during a move, because all keys of the pool belong to this place.
func dbsizeSteps(s *session.Session, place router.Place, how *Command) Steps {
	requests := [][]byte{resp.AppendCommand(nil, "DBSIZE")}
	if sharesDatabase(s) || place.Rerouted {
		requests = append(requests, appendCountOwnKeys(nil, s))
	}
	return MergedSteps(s, place, how, requests...)
}

// randomSteps return the first of several random keys that the client may see.
func randomSteps(s *session.Session, place router.Place, how *Command) Steps {
	draws := 1
	if sharesDatabase(s) || place.Rerouted {
		draws = randomDraws(s, s.Servers().Snapshot().AllPlaces(s.Scope()))
	}
	return Steps{Requests: slices.Repeat([][]byte{resp.AppendCommand(nil, "RANDOMKEY")}, draws), Reply: func(replies [][]byte) []byte {
		for _, reply := range replies {
			if key, ok := resp.Bulk(reply); !ok || how.OwnsKey(0, key) {
				return reply
			}
		}
		return resp.AppendNull(nil, how.Protocol)
	}}
}

var keysCommand = command.ByName([]byte("keys"))

// tenantSteps execute DBSIZE or RANDOMKEY for an account with a key_prefix. They use KEYS, because a transaction cannot follow a cursor.
func tenantSteps(s *session.Session, cmd *command.Command, how *Command) Steps {
	account := s.Tenant()
	args, _, _ := account.Request(&tenant.Buffer{}, keysCommand, [][]byte{[]byte("KEYS"), []byte("*")})
	return Steps{Requests: [][]byte{resp.AppendCommand(nil, args...)}, Slow: true, Reply: func(replies [][]byte) []byte {
		n, rest, ok := resp.Array(replies[0])
		if !ok {
			return account.Reply(tenant.Keys, replies[0])
		}
		var found keyTally
		for range n {
			var element []byte
			element, rest, _ = resp.Element(rest)
			key, _ := resp.Bulk(element)
			if own, belongs := account.Key(key); belongs && how.OwnsKey(0, key) {
				found.add(cmd, own)
			}
		}
		return found.reply(cmd, how.Protocol)
	}}
}

// scanSteps take and return the same cursors as Scan. No other place has a match, so the iteration begins and ends at this one.
func scanSteps(s *session.Session, place router.Place, how *Command, args [][]byte) Steps {
	cursor, ok := readCursor(s, args[1])
	if !ok {
		return FailedSteps(errCursor)
	}
	page := cursor.pageAt(place)
	how.Cursors = page.cursors
	return MergedSteps(s, place, how, AppendScanRequest(nil, args, page.serverCursor))
}

func flushSteps(s *session.Session, cmd *command.Command, args [][]byte) Steps {
	request := flushRequest(s, cmd, args)
	if request == nil {
		return FailedSteps(resp.TextSyntax)
	}
	return Steps{Requests: [][]byte{request}, Reply: firstReply}
}

var memoryStatsID = command.ByName([]byte("memory|stats")).ID()

// MemoryStats edits the reply to MEMORY STATS from a pool's only place, so that keys.count leaves out Ringmain's own keys.
func MemoryStats(s *session.Session, place router.Place, reply []byte) []byte {
	const field = "$10\r\nkeys.count\r\n"
	before, rest, _ := bytes.Cut(reply, []byte(field))
	element, after, _ := resp.Element(rest)
	count, ok := resp.Integer(element)
	if !ok {
		return reply
	}
	own := homeKeys(s, place) + refugeKeys(s, s.Servers().Snapshot().AllPlaces(s.Scope()))
	return slices.Concat(before, []byte(field), redcon.AppendInt(nil, max(0, count-own)), after)
}

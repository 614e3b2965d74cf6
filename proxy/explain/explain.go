// Package explain answers RINGMAIN EXPLAIN, which says where a command would be executed.
package explain

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/near"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/replica"
	"ringmain/proxy/session"
	"ringmain/proxy/tenant"
	"ringmain/resp"
	"ringmain/router"
)

// Features are the parts of the client's loop that can change where a command is executed.
type Features struct {
	// WithPrefix adds the key_prefix of the client's account to the keys of a request, like tenant.Tenant.Request.
	WithPrefix func(cmd *command.Command, args [][]byte) (out [][]byte, reply tenant.Kind, text string)
	// OnlyServer returns the place for a command with this policy, or else why it is refused.
	OnlyServer func(cmd *command.Command) (place router.Place, reason string)
	Quorum     quorumkeys.Client
	Replicas   bool // a pool reads from replicas
	Reader     replica.Reader
	Hedgers    *replica.Hedgers
	Near       *near.Loop // nil if no pool has a near cache
}

const (
	// explainedKeys is how many keys RINGMAIN EXPLAIN shows.
	explainedKeys = 10
	// quotedKey is how many bytes of each key RINGMAIN EXPLAIN shows.
	quotedKey = 64
)

// explanation is the reply to RINGMAIN EXPLAIN.
type explanation struct {
	Features
	s      *session.Session
	cmd    *command.Command
	args   [][]byte // the command to explain; its keys include the account's key_prefix
	lines  []string
	places []router.Place // the places of the keys, each of them once
	// reserved is set if one of the keys is Ringmain's own.
	reserved bool
}

// Append appends the reply to RINGMAIN EXPLAIN for a request. It does not execute the command.
func Append(dst []byte, s *session.Session, f Features, args [][]byte) []byte {
	cmd := command.Lookup(args)
	switch {
	case cmd == nil && s.Tenant() == nil && command.Container(args[0]) == nil:
		return redcon.AppendString(redcon.AppendArray(dst, 1), "Ringmain does not know this command: it asks a server where the keys are, and sends the command there")
	case cmd == nil:
		return resp.AppendUnknownCommand(dst, args)
	case !cmd.ArityOK(len(args)):
		return resp.AppendWrongArity(dst, cmd.Name)
	case !s.Permits(cmd):
		return redcon.AppendError(dst, s.Denial(cmd))
	}
	x := &explanation{s: s, Features: f, cmd: cmd, args: slices.Clone(args)}
	if s.Tenant() != nil && cmd.Policy != command.Refused {
		var text string
		if x.args, _, text = f.WithPrefix(cmd, x.args); text != "" {
			return redcon.AppendError(dst, text)
		}
	}
	x.explain()
	dst = redcon.AppendArray(dst, len(x.lines))
	for _, line := range x.lines {
		dst = redcon.AppendBulkString(dst, line)
	}
	return dst
}

// add adds a line to the reply.
func (x *explanation) add(format string, args ...any) {
	x.lines = append(x.lines, fmt.Sprintf(format, args...))
}

// explain adds all lines of the reply. If the command is sent to the servers of its keys, the first line is a summary,
// and the lines about the keys and about their servers follow. Other commands get one or two lines.
func (x *explanation) explain() {
	cmd := x.cmd
	if cmd.Policy == command.Refused {
		x.add("not supported: %s", cmd.Reason)
		return
	}
	if cmd.Policy == command.OnlyServer {
		if _, reason := x.OnlyServer(cmd); reason != "" {
			x.add("not supported: %s", reason)
			return
		}
	}
	if x.Quorum.Configured() {
		switch quorumKeys, _, refusal := x.Quorum.PatternFor(cmd, x.args); {
		case refusal.Text != "":
			x.add("refused: %s", refusal.Text)
			return
		case quorumKeys != nil:
			x.add("executed by the quorum of %s", quorumKeys.Name)
			x.add("if a server fails: nothing changes while a majority of the quorum can vote, otherwise the reply is NOQUORUM")
			return
		}
	}
	if cmd.Policy == command.QuorumKeys {
		x.add("refused: %s", x.Quorum.OrdinaryKey(cmd, x.args).Text)
		return
	}
	if !locate.SentByKey(cmd) {
		x.add("executed by %s", strings.ReplaceAll(cmd.ExecutedBy(), "`", ""))
		return
	}
	x.lines = append(x.lines, "") // to be replaced by the summary, which depends on the keys
	keys := x.explainKeys()
	if text := x.refusal(); text != "" {
		x.lines[0] = "refused: " + strings.Replace(text, resp.SeeExplain, "", 1)
		return
	}
	x.lines[0] = x.summary(keys)
	for _, p := range x.places {
		x.explainServer(p)
		x.explainHedging(p, keys)
	}
}

// refusal returns "" if Ringmain accepts the keys of the command. Otherwise, it returns the error.
func (x *explanation) refusal() string {
	if x.reserved {
		return locate.ErrReserved
	}
	return x.checked().Text
}

// checked returns what the check of a command whose keys must share a server finds. For other commands, it finds nothing.
func (x *explanation) checked() (keys locate.Keys) {
	if x.cmd.Policy == command.SameServer {
		x.s.Checker().Check(&keys, x.cmd, x.args)
	}
	return keys
}

// summary returns the first line, which says where the command is executed. keys is the number of its keys.
func (x *explanation) summary(keys int) string {
	switch {
	case keys == 0 && x.checked().Implied:
		return fmt.Sprintf("executed by node %q, which has the keys that are not spread", x.s.Servers().Server(x.checked().Place.Server).Name())
	case keys == 0:
		return "executed by any of the servers, because the request has no keys, or they cannot be found"
	case len(x.places) > 1:
		return fmt.Sprintf("split into %d commands, one for each server, which are not executed as a whole", len(x.places))
	case x.Replicas && x.cmd.OnReplica() && len(x.s.Servers().Readers(x.places[0].Server)) > 0,
		x.cmd.OnReplica() && len(x.s.Servers().Server(x.places[0].Server).Readers()) > 0:
		return "executed by one server, which may be a replica"
	case x.Near != nil && x.cmd.Name == "get" && x.s.Client().Database == 0 && x.Near.Caches(x.places[0].Server, x.args[1]):
		return "answered from the near cache, or executed by one server"
	}
	return "executed by one server"
}

// explainKeys adds a line for each key, but at most explainedKeys lines. It returns the number of all keys, or 0 if
// they cannot be found.
func (x *explanation) explainKeys() (keys int) {
	s := x.s
	it := x.cmd.KeyPositions(x.args)
	for i, ok := it.Next(); ok; i, ok = it.Next() {
		p := s.Finder().Place(x.args[i])
		x.reserved = x.reserved || locate.IsReserved(x.args[i])
		if !slices.Contains(x.places, p) {
			x.places = append(x.places, p)
		}
		if keys++; keys <= explainedKeys {
			x.explainKey(x.args[i], p)
		}
	}
	if it.Invalid() {
		x.places, x.lines = nil, x.lines[:1]
		return 0
	}
	if keys > explainedKeys {
		x.add("and %d more", keys-explainedKeys)
	}
	return keys
}

// explainKey adds the line about a key. p is its place.
func (x *explanation) explainKey(key []byte, p router.Place) {
	s := x.s
	e := s.Servers().Snapshot().Explain(s.Scope(), key)
	shown, route := key, ""
	if s.Tenant() != nil {
		shown, _ = s.Tenant().Key(key)
	} else if s.Scope() == router.ByRoutes && e.Route != "" {
		route = " (by the route with prefix " + strconv.Quote(e.Route) + ")"
	}
	hashed := ""
	switch {
	case e.Anchored:
		hashed = ", which is not spread"
	case len(e.HashedPart) == len(key):
	case bytes.Contains(shown, e.HashedPart):
		hashed = ", of which " + quoted(e.HashedPart) + " is hashed"
	default:
		hashed = ", of which only the key_prefix is hashed"
	}
	if e.HashSlot > 0 {
		hashed += fmt.Sprintf(", hash slot %d", e.HashSlot-1)
	}
	x.add("key %s%s: pool %s%s, node %q", quoted(shown), hashed, e.Pool, route, s.Servers().Server(p.Server).Name())
}

// explainServer adds a line about the state of the server at p. If the server is up, another line says what happens if
// it fails.
func (x *explanation) explainServer(p router.Place) {
	s, server := x.s, x.s.Servers().Server(p.Server)
	snapshot, refusal := s.Servers().Snapshot(), s.SharedConn(p).Refusal()
	state := "up, " + strconv.Itoa(server.InFlight()) + " pending requests"
	wait, isCache := s.Options(p.Server).Wait, s.Options(p.Server).Reroutes
	isRerouted := snapshot.RefugeOf(p.Server) != 0 && snapshot.RefugesOf(p.Server).Databases.Has(s.Client().Database)
	if isCache && (!isRerouted || refusal != nil && (server.Stranded() || s.SharedConn(p).Exhausted())) {
		wait = 0
	}
	switch {
	case refusal != nil && wait > 0:
		state = refusal.Reason + ", so the command waits for up to " + wait.String()
	case refusal != nil:
		state = "down, the reply is: " + refusal.Text
	case server.Held():
		state = "not used while keys are moving, so the command waits"
	}
	if p.Rerouted {
		state += "; it replaces the server that usually has the key"
	}
	x.add("node %q (%s): %s", server.Name(), server.Address(), state)
	if refusal != nil {
		return
	}
	if wait > 0 && isCache {
		x.add("if node %q fails: commands wait for up to %v until another server takes over its keys, which are then missing at first",
			server.Name(), wait)
		return
	}
	if wait > 0 {
		x.add("if node %q fails: commands wait for up to %v; the client is disconnected after that, or if a write may have been executed",
			server.Name(), wait)
		return
	}
	pending, later := "CLUSTERDOWN", "commands return CLUSTERDOWN until it is back"
	if x.cmd.MayWrite() {
		pending = "UNCERTAIN if the command may have been executed, otherwise CLUSTERDOWN"
	}
	switch {
	case snapshot.IsCluster(p.Server):
		later = "commands return CLUSTERDOWN until the cluster has another primary for the hash slot"
	case isRerouted:
		later = "commands return CLUSTERDOWN until another server takes over its keys, which are then missing at first"
	}
	x.add("if node %q fails: the reply is %s; later %s", server.Name(), pending, later)
}

// quoted returns the beginning of a key in quotes. Bytes that are not printable are escaped.
func quoted(key []byte) string {
	if more := len(key) - quotedKey; more > 0 {
		return strconv.Quote(string(key[:quotedKey])) + "... (" + strconv.Itoa(more) + " more bytes)"
	}
	return strconv.Quote(string(key))
}

// explainHedging adds a line to the explanation if Ringmain would also send the command to a second server when the
// reply is late. p is the place of the command's keys, and keys is their number.
func (x *explanation) explainHedging(p router.Place, keys int) {
	if !x.Hedgers.Any() || x.Hedgers.Of(p.Server) == nil || len(x.s.Servers().Readers(p.Server)) < 2 || x.cmd.Slow || !x.Reader.MayUse(x.cmd, p, keys) {
		return
	}
	now := ""
	if after := x.Hedgers.Of(p.Server).After(); after > 0 {
		now = ", now after " + after.Round(10*time.Microsecond).String()
	}
	x.add("if the reply is late%s: another server with a copy gets the command, too, and the first reply counts", now)
}

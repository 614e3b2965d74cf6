package proxy

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/resp"
	"ringmain/router"
)

const (
	// explainedKeys is how many keys RINGMAIN EXPLAIN shows.
	explainedKeys = 10
	// quotedKey is how many bytes of each key RINGMAIN EXPLAIN shows.
	quotedKey = 64
)

// explanation is the reply to RINGMAIN EXPLAIN.
type explanation struct {
	s      *Session
	cmd    *command.Command
	args   [][]byte // the command to explain; its keys include the account's key_prefix
	lines  []string
	places []router.Place // the places of the keys, each of them once
	// reserved is set if one of the keys is Ringmain's own.
	reserved bool
}

// AppendExplanation implements local.Describer. It does not execute the command.
func (s *Session) AppendExplanation(dst []byte, args [][]byte) []byte {
	cmd := command.Lookup(args)
	switch {
	case cmd == nil && s.tenant == nil && command.Container(args[0]) == nil:
		return redcon.AppendString(redcon.AppendArray(dst, 1), "Ringmain does not know this command: it asks a server where the keys are, and sends the command there")
	case cmd == nil:
		return resp.AppendUnknownCommand(dst, args)
	case !cmd.ArityOK(len(args)):
		return resp.AppendWrongArity(dst, cmd.Name)
	case accessLevel(cmd.Access) > s.access:
		return redcon.AppendError(dst, "NOPERM this user has no permissions to run the '"+cmd.Name+"' command")
	}
	x := &explanation{s: s, cmd: cmd, args: slices.Clone(args)}
	if s.tenant != nil && cmd.Policy != command.Refused {
		var text string
		if x.args, _, text = s.withPrefix(cmd, x.args); text != "" {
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
	s, cmd := x.s, x.cmd
	if cmd.Policy == command.Refused {
		x.add("not supported: %s", cmd.Reason)
		return
	}
	if s.core.QuorumKeys != nil {
		switch quorumKeys, _, text := s.quorumKeysFor(cmd, x.args); {
		case text != "":
			x.add("refused: %s", text)
			return
		case quorumKeys != nil:
			x.add("executed by the quorum of %s", quorumKeys.Name)
			x.add("if a server fails: nothing changes while a majority of the quorum can vote, otherwise the reply is NOQUORUM")
			return
		}
	}
	if cmd.Policy == command.QuorumKeys {
		x.add("refused: %s", errNotQuorumKeys(cmd, s.quotedKey(cmd.FirstKey(x.args))))
		return
	}
	if !sentByKey(cmd) {
		x.add("executed by %s", strings.ReplaceAll(cmd.ExecutedBy(), "`", ""))
		return
	}
	x.lines = append(x.lines, "") // to be replaced by the summary, which depends on the keys
	keys := x.explainKeys()
	if text := x.refusal(); text != "" {
		x.lines[0] = "refused: " + strings.TrimSuffix(text, resp.SeeExplain)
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
		return errReserved
	}
	if x.cmd.Policy != command.SameServer {
		return ""
	}
	var keys requestKeys
	x.s.checkKeys(&keys, x.cmd, x.args)
	return keys.text
}

// summary returns the first line, which says where the command is executed. keys is the number of its keys.
func (x *explanation) summary(keys int) string {
	switch {
	case keys == 0:
		return "executed by any of the servers, because the request has no keys, or they cannot be found"
	case len(x.places) > 1:
		return fmt.Sprintf("split into %d commands, one for each server, which are not executed as a whole", len(x.places))
	case x.s.core.Readers != nil && x.cmd.OnReplica() && len(x.s.core.Servers.Readers(x.places[0].Server)) > 0:
		return "executed by one server, which may be a replica"
	case x.s.core.near != nil && x.cmd.ID() == getID && x.s.client.Database == 0 && x.s.core.near.Caches(x.places[0].Server, x.args[1]):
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
		p := s.place(x.args[i])
		x.reserved = x.reserved || isReserved(x.args[i])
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
	e := s.core.Servers.Snapshot().Explain(s.scope, key)
	shown, route := key, ""
	if s.tenant != nil {
		shown, _ = s.tenant.Key(key)
	} else if s.scope == router.ByRoutes && e.Route != "" {
		route = " (by the route with prefix " + strconv.Quote(e.Route) + ")"
	}
	hashed := ""
	switch {
	case len(e.HashedPart) == len(key):
	case bytes.Contains(shown, e.HashedPart):
		hashed = ", of which " + quoted(e.HashedPart) + " is hashed"
	default:
		hashed = ", of which only the key_prefix is hashed"
	}
	if e.HashSlot > 0 {
		hashed += fmt.Sprintf(", hash slot %d", e.HashSlot-1)
	}
	x.add("key %s%s: pool %s%s, node %q", quoted(shown), hashed, e.Pool, route, s.core.Servers.Server(p.Server).Name())
}

// explainServer adds a line about the state of the server at p. If the server is up, another line says what happens if
// it fails.
func (x *explanation) explainServer(p router.Place) {
	s, server := x.s, x.s.core.Servers.Server(p.Server)
	snapshot, refusal := s.core.Servers.Snapshot(), s.sharedConn(p).Refusal()
	state := "up, " + strconv.Itoa(server.InFlight()) + " pending requests"
	switch {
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
	pending, later := "CLUSTERDOWN", "commands return CLUSTERDOWN until it is back"
	if x.cmd.MayWrite() {
		pending = "UNCERTAIN if the command may have been executed, otherwise CLUSTERDOWN"
	}
	switch {
	case snapshot.IsCluster(p.Server):
		later = "commands return CLUSTERDOWN until the cluster has another primary for the hash slot"
	case snapshot.RefugeOf(p.Server) != 0:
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

// keyTraffic finds the keys with the most traffic. It belongs to one loop. A command is counted when its reply is
// complete, because the size of the reply is not known earlier.
type keyTraffic struct {
	hotKeys hotkeys.Recorder
	// sampleKey and sampleArgs are buffers for the sample that is being counted.
	sampleKey  hotkeys.Key
	sampleArgs noteArgs
}

const (
	// A note is the beginning of a request, and is kept until the reply is complete. If the first key has at most notedKey
	// bytes, the note certainly has the whole key.
	notedKey = 64
	// keptChoices is the maximum number of objects in unused.choices.
	keptChoices = 4096
)

// HotKeys returns a copy of the loop's counts for the keys with the most traffic. It is called on the loop.
func (c *Core) HotKeys(measures ...hotkeys.Measure) hotkeys.Counts {
	return c.hotKeys.Counts(c.loop.Elapsed(), measures...)
}

// countKey counts the keys of a command whose reply is complete. seq is the number of the command's reply slot, and sl
// is this slot. size is the length of the request and the reply, in bytes. Only a sample of all commands is counted, so
// each counted command stands for several commands.
func (s *Session) countKey(seq uint64, sl *slot, size int) {
	c, now := s.core, s.core.loop.Elapsed()
	weight := c.hotKeys.Weigh(now, size)
	bytes := weight * float64(size)
	if sl.key != nil {
		if sl.key.Keys > 0 {
			c.hotKeys.Add(now, &sl.key.Key, weight*float64(sl.key.Keys), bytes)
		}
		return
	}
	a := &c.sampleArgs
	s.replies.noteOf(seq).read(a)
	cmd := command.Lookup(a.args)
	if cmd == nil || !sentByKey(cmd) {
		return
	}
	keys := 0
	for it := cmd.KeyPositions(a.args); ; keys++ {
		if _, ok := it.Next(); !ok {
			break
		}
	}
	for it := cmd.KeyPositions(a.args); ; {
		i, ok := it.Next()
		if !ok {
			break
		}
		c.sampleKey.Set(a.args[i])
		c.hotKeys.Add(now, &c.sampleKey, weight, bytes/float64(keys))
	}
}

// sentByKey reports whether a command is sent to the servers of its keys. All other commands have no keys, or have channels
// instead, except for WATCH and the commands that Ringmain does not support.
func sentByKey(cmd *command.Command) bool {
	switch cmd.Policy {
	case command.Forward, command.SameServer, command.SumInts, command.MultiGet, command.MultiSet, command.QuorumKeys:
		return true
	}
	return false
}

// chooseKey chooses one of the keys of a request at random, and stores it in choice.
func chooseKey(choice *hotkeys.Choice, cmd *command.Command, args [][]byte) {
	step := 1
	switch cmd.Policy {
	case command.MultiSet:
		step = 2
		fallthrough
	case command.SumInts, command.MultiGet: // there may be many keys, so they are not counted one by one
		choice.Keys = (len(args) - 1) / step
		choice.Set(args[1+step*rand.IntN(choice.Keys)])
	default:
		it := cmd.KeyPositions(args)
		for i, ok := it.Next(); ok && sentByKey(cmd); i, ok = it.Next() {
			choice.Offer(args[i])
		}
	}
}

// chooseLongKey chooses one of the current command's keys at random. It is called if the request is too long for its
// note (see notedKey). If the command has a single key, and the note certainly has all of this key, chooseLongKey
// returns nil.
func (s *Session) chooseLongKey() *hotkeys.Choice {
	cmd, args := s.last, s.core.request.Args
	switch {
	case s.manyKeys != nil:
		choice := s.manyKeys.choice
		return &choice
	case cmd == nil, cmd.Policy == command.Forward && len(cmd.FirstKey(args)) <= notedKey:
		return nil
	}
	choice := s.core.choices.get()
	choice.Keys = 0
	chooseKey(choice, cmd, args)
	return choice
}

// chooseQueuedKey chooses a command of a transaction at random, and then one of the command's keys. It returns nil if
// Ringmain answers the chosen command itself, or if the command publishes a message.
func (s *Session) chooseQueuedKey(tx *transaction) *hotkeys.Choice {
	if len(tx.queued) == 0 {
		return nil
	}
	q := &tx.queued[rand.IntN(len(tx.queued))]
	if q.local() || q.publish != nil {
		return nil
	}
	a := &s.core.sampleArgs
	a.args = argumentsOf(a.args[:0], tx.raw[q.start:q.end])
	choice := s.core.choices.get()
	choice.Keys = 0
	chooseKey(choice, q.cmd, a.args)
	choice.Keys *= len(tx.queued)
	return choice
}

var hotKeysID = command.ByName([]byte("ringmain|hotkeys")).ID()

// listHotKeys executes RINGMAIN HOTKEYS, which may have the argument BYTES.
func (s *Session) listHotKeys(args [][]byte) (done bool) {
	by, prefix := hotkeys.Commands, []byte(nil)
	switch {
	case len(args) == 3 && command.IsWord(args[2], "bytes"):
		by = hotkeys.Bytes
	case len(args) > 2:
		s.fail(resp.SubcommandSyntax("ringmain", args[1]))
		return true
	}
	if s.tenant != nil {
		if prefix = s.tenant.Prefix(); len(prefix) > hotkeys.MaxName {
			s.fail("ERR only the first " + strconv.Itoa(hotkeys.MaxName) + " bytes of keys are known, and the user's key_prefix is longer")
			return true
		}
	}
	return queryLoops(s, func(c *Core) hotkeys.Counts { return c.HotKeys(by) }, func(seq uint64, all []hotkeys.Counts, lost bool) {
		if lost {
			s.Reply(seq, []byte(errLoopQuery), true)
			return
		}
		top, period := hotkeys.Top(all, by, prefix)
		reply := redcon.AppendArray(nil, len(top))
		for i := range top {
			reply = s.appendHotKey(reply, &top[i], len(prefix), period)
		}
		s.Reply(seq, reply, true)
	})
}

// appendHotKey appends the element about one key to the reply to RINGMAIN HOTKEYS. prefixLen is the length of the
// account's key_prefix, which is not shown. period is the time that the counts cover.
func (s *Session) appendHotKey(reply []byte, k *hotkeys.Counted, prefixLen int, period time.Duration) []byte {
	name, missing := k.Name()
	name = name[prefixLen:]
	if missing > 0 { // say how many bytes are missing, as SLOWLOG GET does
		name = append(strconv.AppendInt(append(name[:len(name):len(name)], "... ("...), int64(missing), 10), " more bytes)"...)
	}
	reply = resp.AppendMap(reply, s.client.Protocol, 4)
	reply = redcon.AppendBulk(redcon.AppendBulkString(reply, "key"), name)
	reply = redcon.AppendInt(redcon.AppendBulkString(reply, "commands"), int64(k.Of(hotkeys.Commands)+0.5))
	reply = redcon.AppendInt(redcon.AppendBulkString(reply, "bytes"), int64(k.Of(hotkeys.Bytes)+0.5))
	return redcon.AppendInt(redcon.AppendBulkString(reply, "seconds"), int64(math.Ceil(period.Seconds())))
}

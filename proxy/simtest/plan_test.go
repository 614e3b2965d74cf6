package simtest

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"ringmain/proxy/locate"
	"ringmain/resp"
)

// planner chooses random commands for a client, and gets the expected replies from the twin. The
// method refusal has the cases where the proxy differs from a single Redis.
type planner struct {
	*plan
	s          *scene
	rng        *rand.Rand
	id         string // prefix of all names
	alone      bool   // there is no other client, so commands on whole databases are allowed
	twin       *twin
	helperTwin *twin // the helper's connection to the twin

	out      []byte
	proto    int
	db       int
	muted    bool                // CLIENT REPLY OFF
	names    map[string][]string // subscribed to, by kind: "", "p" and "s"
	multi    bool
	pinned   *server // the server of the transaction or of WATCH
	watched  bool    // WATCH came before the latest MULTI
	tracking bool
	// remembers is true if all keys that the client reads are tracked. Otherwise, CLIENT CACHING decides which keys are
	// tracked. Invalidations may then be missing, but those that arrive are still compared.
	remembers  bool
	reads      map[string]int  // number of replies up to the one with the key's value, while tracking
	queued     []string        // keys that the transaction reads
	known      map[string]bool // scripts that the client has sent, by SHA1
	background []helperCommand // of the current pipeline
	whole      bool            // the current pipeline has a command on a whole database
	noReply    bool            // the last command has no reply
	values     int
}

// newPlan makes a plan of several pipelines.
func newPlan(s *scene, id string, alone bool) *plan {
	c := &planner{
		plan: &plan{pushes: map[string][]expected{}},
		s:    s, rng: s.w.Rand(), id: id, alone: alone, twin: newTwin(s),
		proto: 2, names: map[string][]string{}, reads: map[string]int{}, known: map[string]bool{},
	}
	c.helperTwin = twinClient(c.twin.server, c.twin.loop)
	for range 4 + c.rng.IntN(10) {
		for range 1 + c.rng.IntN(10) {
			c.randomAction()
		}
		c.endStep()
	}
	return c.plan
}

// endStep ends the current pipeline. All its replies must arrive before the next one begins.
func (c *planner) endStep() {
	if c.muted && c.multi {
		c.do("DISCARD")
	}
	if c.muted && c.silenced() {
		c.do("RESET")
	}
	if c.muted {
		c.do("CLIENT", "REPLY", "ON")
	}
	if c.out == nil {
		return
	}
	for range 2 { // CLIENT REPLY SKIP may have swallowed the first reply
		if c.noReply {
			c.do("PING")
		}
	}
	c.steps = append(c.steps, step{request: c.out, background: c.background, replies: len(c.replies)})
	c.out, c.background, c.whole = nil, nil, false
}

func (c *planner) oneIn(n int) bool { return c.rng.IntN(n) == 0 }

func (c *planner) pick(of ...string) string { return of[c.rng.IntN(len(of))] }

// tag returns one of the client's few hash tags. Keys with the same tag are on one server.
func (c *planner) tag() string { return "{" + c.id + c.pick("a", "b", "c", "d") + "}" }

func (c *planner) keyOf(tag string) string { return tag + c.pick("s", "s", "t", "n", "l", "m") }

func (c *planner) key() string { return c.keyOf(c.tag()) }

// value returns a value that no other command uses.
func (c *planner) value() string {
	c.values++
	n := c.rng.IntN(30)
	if c.oneIn(40) {
		n = c.rng.IntN(4000)
	}
	return strconv.Itoa(c.values) + strings.Repeat("v", n)
}

// randomAction adds one of the things that clients do.
func (c *planner) randomAction() {
	if c.silenced() && !c.oneIn(4) {
		c.pubsub() // most other commands would be refused
		return
	}
	switch c.rng.IntN(12) {
	case 0, 1:
		c.transaction()
	case 2, 3:
		c.blocking()
	case 4, 5:
		c.pubsub()
	case 6:
		c.runScript()
	case 7:
		c.switchMode()
	case 8:
		c.trackKeys()
	default:
		for range 1 + c.rng.IntN(5) {
			c.plain()
		}
	}
}

// silenced reports whether the client is a RESP2 subscriber, which may send few other commands.
func (c *planner) silenced() bool {
	return c.proto == 2 && len(c.names[""])+len(c.names["p"])+len(c.names["s"]) > 0
}

// plain adds an ordinary command.
func (c *planner) plain() {
	switch tag := c.tag(); c.rng.IntN(16) {
	case 0, 1, 2:
		c.on(c.key(), "SET", "", c.value())
	case 3, 4, 5:
		c.on(c.key(), "GET", "")
	case 6:
		c.on(c.key(), "INCR", "")
	case 7:
		c.on(c.key(), c.pick("APPEND", "GETSET", "SETNX"), "", c.value())
	case 8:
		c.on(c.key(), c.pick("STRLEN", "TYPE", "LLEN", "LPOP", "RPOP", "GETDEL", "TTL"), "")
	case 9:
		c.on(c.key(), c.pick("LPUSH", "RPUSH"), "", c.value())
	case 10:
		c.on(c.key(), "LRANGE", "", "0", "-1")
	case 11:
		c.spread(c.pick("MGET", "DEL", "EXISTS", "UNLINK", "TOUCH"), c.key(), c.key(), c.key())
	case 12:
		a, b := c.key(), c.key()
		c.doOn([]string{a, b}, false, "MSET", a, c.value(), b, c.value())
	case 13:
		from, to := c.keyOf(tag), c.keyOf(c.pick(tag, tag, c.tag()))
		c.doOn([]string{from, to}, true, "LMOVE", from, to, c.pick("LEFT", "RIGHT"), c.pick("LEFT", "RIGHT"))
	case 14:
		c.do(c.pick("PING", "ECHO x", "nonsense x", "GET", "CLIENT nonsense", "DISCARD", "EXEC", "CLIENT GETNAME", "UNWATCH"))
	case 15:
		if c.alone {
			if len(c.background) > 0 {
				c.endStep() // the helper pushes their keys at any time
			}
			c.do(c.pick("DBSIZE", "FLUSHDB", "FLUSHALL"))
			c.whole = true
		}
	}
}

// on adds a command with one key, which replaces the empty argument.
func (c *planner) on(key string, args ...string) {
	args[slices.Index(args, "")] = key
	c.doOn([]string{key}, false, args...)
}

// spread adds a command whose keys may be on different servers.
func (c *planner) spread(name string, keys ...string) {
	c.doOn(keys, false, append([]string{name}, keys...)...)
}

// transaction adds a whole transaction, maybe with WATCH, or only a part of one.
func (c *planner) transaction() {
	tag := c.tag()
	if c.oneIn(3) {
		c.watch(tag)
	}
	c.do("MULTI")
	for range c.rng.IntN(7) {
		if !c.multi { // the last command has ended the transaction
			return
		}
		c.inTransaction(tag)
	}
	switch c.rng.IntN(10) {
	case 0:
		c.do("DISCARD")
	case 1:
		c.do("RESET")
	default:
		c.do("EXEC")
	}
}

// watch adds a WATCH, and maybe a command that changes one of the watched keys or ends the watch.
func (c *planner) watch(tag string) {
	keys := []string{c.keyOf(tag), c.keyOf(c.pick(tag, tag, tag, c.tag()))}
	c.doOn(keys, true, "WATCH", keys[0], keys[1])
	switch c.rng.IntN(5) {
	case 0:
		c.on(keys[0], "SET", "", c.value())
	case 1:
		c.changeKey(keys[c.rng.IntN(2)])
	case 2:
		c.plain()
	case 3:
		c.switchMode()
	}
}

// inTransaction adds a random command between MULTI and EXEC. Most are on keys with the tag. Some end the transaction.
func (c *planner) inTransaction(tag string) {
	switch key := c.keyOf(tag); c.rng.IntN(15) {
	case 0, 1, 2:
		c.on(key, "SET", "", c.value())
	case 3, 4:
		c.on(key, "GET", "")
	case 5:
		c.on(key, c.pick("INCR", "LPOP", "LLEN"), "")
	case 6:
		c.on(key, "RPUSH", "", c.value())
	case 7:
		c.spread(c.pick("MGET", "DEL"), key, c.keyOf(tag))
	case 8:
		c.on(key, c.pick("BLPOP", "BRPOP"), "", "0")
	case 9:
		c.plain() // its keys may be on another server, so that the transaction is aborted
	case 10:
		c.do(c.pick("PING", "ECHO x", "MULTI", "CLIENT GETNAME", "UNWATCH", "WATCH "+key))
	case 11:
		if c.oneIn(3) {
			c.do(c.pick("nonsense", "GET", "SELECT 1", "HELLO 3", "SUBSCRIBE x", "CLIENT REPLY OFF"))
		}
	case 12:
		c.runScript()
	case 13:
		// Nobody subscribes to this channel. If this client did, Redis would put the message into EXEC's reply.
		c.do(c.pick("PUBLISH", "SPUBLISH"), c.id+"none", c.value())
	case 14:
		c.endStep() // the rest goes into the next pipeline
	}
}

// blocking adds a blocking command that times out, gets an element at once, or waits for the helper to push one.
func (c *planner) blocking() {
	if c.multi {
		return
	}
	tag := c.tag()
	key, other := c.keyOf(tag), c.keyOf(c.pick(tag, tag, tag, c.tag()))
	switch c.rng.IntN(6) {
	case 0:
		c.doOn([]string{key}, true, c.pick("BLPOP", "BRPOP"), key, "0.01")
	case 1:
		c.doOn([]string{key, other}, true, c.pick("BLPOP", "BRPOP"), key, other, "0.02")
	case 2:
		c.doOn([]string{key, other}, true, "BLMOVE", key, other, "LEFT", "RIGHT", "0.01")
	default:
		c.waitForHelper(tag)
	}
}

// waitForHelper adds a blocking command without a timeout. The helper pushes the element at any time.
func (c *planner) waitForHelper(tag string) {
	if c.silenced() {
		return
	}
	if c.whole {
		c.endStep()
	}
	value := c.value()
	key, to := tag+"feed"+value, c.keyOf(tag)
	push := []string{"RPUSH", key, value}
	c.background = append(c.background, helperCommand{push, c.target(key), c.db})
	c.help(push, c.db)
	if c.oneIn(2) {
		c.doOn([]string{key}, true, "BLPOP", key, "0")
	} else {
		c.doOn([]string{key, to}, true, "BLMOVE", key, to, "LEFT", "LEFT", "0")
	}
}

// help executes a helper's command on the twin, and records what the twin then sends to the client,
// such as the element for a blocked command.
func (c *planner) help(args []string, db int) {
	c.twin.out = nil
	c.helperTwin.reply([]string{"SELECT", strconv.Itoa(db)})
	c.helperTwin.reply(args)
	c.collect(args, c.twin.out, "")
}

// target returns the address to which the helper sends a command on a key: the proxy's or the server's.
func (c *planner) target(key string) string {
	if c.oneIn(3) {
		return c.s.owner(key).Address()
	}
	return proxyAddress(c.rng.IntN(len(c.s.loops)))
}

// helperStep adds a step in which only the helper sends a command.
func (c *planner) helperStep(args []string, to string) {
	c.endStep()
	c.help(args, c.db)
	c.steps = append(c.steps, step{help: &helperCommand{args, to, c.db}, replies: len(c.replies)})
}

// changeKey adds a step in which the helper, a second client, changes a key.
func (c *planner) changeKey(key string) {
	args := []string{"SET", key, c.value()}
	if c.oneIn(4) {
		args = []string{"DEL", key}
	}
	c.helperStep(args, c.target(key))
}

// pubsub subscribes, publishes, or ends a subscription.
func (c *planner) pubsub() {
	if c.multi {
		return
	}
	channel := c.id + c.pick("x", "y")
	kind := c.pick("", "", "p", "s")
	name := channel
	if kind == "p" {
		name = c.id + c.pick("?", "[xz]", "x*")
	}
	switch c.rng.IntN(10) {
	case 0, 1:
		c.do(kind+"SUBSCRIBE", name)
	case 2:
		c.do(kind+"SUBSCRIBE", name, name+"2")
	case 3, 4:
		c.do(kind+"UNSUBSCRIBE", name)
	case 5:
		if len(c.names[kind]) < 2 { // the order of several confirmations is unspecified
			c.do(kind + "UNSUBSCRIBE")
		}
	case 6:
		c.do(c.pick("PING", "PING hello", "GET x", "RESET"))
	case 7:
		c.do(c.pick("PUBLISH", "PUBLISH", "SPUBLISH"), channel, c.value())
	case 8:
		c.do("PUBSUB", c.pick("NUMSUB", "SHARDNUMSUB"), channel)
	default:
		to := proxyAddress(c.rng.IntN(len(c.s.loops)))
		if c.oneIn(2) {
			to = c.s.servers[c.rng.IntN(len(c.s.servers))].Address()
		}
		c.helperStep([]string{c.pick("PUBLISH", "PUBLISH", "SPUBLISH"), channel, c.value()}, to)
	}
}

// runScript adds a command about a script that only this client uses.
func (c *planner) runScript() {
	body := fmt.Sprintf("return redis.call(%s) -- %s", c.pick("'get',KEYS[1]", "'incr',KEYS[1]", "'set',KEYS[1],ARGV[1]", "'lpop',KEYS[1]"), c.id)
	sha := digest(body)
	key := c.key()
	switch c.rng.IntN(6) {
	case 0, 1:
		// The proxy remembers a queued script even if the transaction is then discarded, but a single Redis does not. So
		// a transaction only gets scripts that are known already.
		if !c.multi || c.known[sha] {
			c.doOn([]string{key}, true, "EVAL", body, "1", key, c.value())
			c.known[sha] = c.known[sha] || !c.silenced()
		}
	case 2, 3:
		c.doOn([]string{key}, true, "EVALSHA", sha, "1", key, c.value())
	case 4:
		c.do("SCRIPT", "EXISTS", sha)
	case 5:
		if c.alone && c.oneIn(4) {
			c.do("SCRIPT", "FLUSH")
			if !c.multi && !c.silenced() {
				clear(c.known)
			}
			return
		}
		c.do("SCRIPT", "LOAD", body)
		c.known[sha] = c.known[sha] || !c.multi && !c.silenced()
	}
}

// digest returns the name that Redis gives a script.
func digest(body string) string {
	sum := sha1.Sum([]byte(body))
	return hex.EncodeToString(sum[:])
}

// switchMode changes the protocol, the database, or whether replies are sent.
func (c *planner) switchMode() {
	n := c.rng.IntN(10)
	if c.tracking && c.pinned != nil && n < 6 {
		// If keys are watched and tracked on one connection, a switch makes the proxy close it. EXEC then replies as
		// if a watched key had changed.
		return
	}
	switch n {
	case 0, 1:
		c.do("HELLO", "3")
	case 2:
		c.do("HELLO", "2")
	case 3, 4, 5:
		c.do("SELECT", strconv.Itoa(c.rng.IntN(4)))
	case 6:
		c.do(c.pick("SELECT 99", "SELECT x", "HELLO 4", "HELLO x", "CLIENT SETNAME n", "CLIENT REPLY maybe"))
	case 7:
		c.do("RESET")
	case 8:
		c.do("CLIENT", "REPLY", c.pick("OFF", "SKIP", "ON"))
	case 9:
		c.endStep()
	}
}

// trackKeys lets the server report changes to keys that the client reads.
func (c *planner) trackKeys() {
	if c.multi || c.proto == 2 {
		return
	}
	if !c.tracking || c.oneIn(5) {
		c.do("CLIENT TRACKING " + c.pick("ON", "ON", "ON NOLOOP", "ON OPTIN", "ON OPTOUT", "OFF"))
	}
	key := c.key()
	if c.oneIn(3) {
		c.do("CLIENT", "CACHING", c.pick("YES", "NO"))
	}
	c.on(key, "GET", "")
	switch c.rng.IntN(4) {
	case 0:
		c.on(key, "SET", "", c.value())
	case 1:
		c.spread("MGET", key, c.key())
	default:
		c.changeKey(key)
	}
}

// do adds a command without keys. args are its words, or a single text with all words.
func (c *planner) do(args ...string) { c.doOn(nil, false, args...) }

// doOn adds a command with keys. oneServer is true if the proxy requires that all of them are on the same server.
func (c *planner) doOn(keys []string, oneServer bool, args ...string) {
	if len(args) == 1 {
		args = strings.Fields(args[0])
	}
	c.out = resp.AppendCommand(c.out, args...)
	if refused := c.refusal(keys, oneServer, args); refused != "" {
		c.collect(args, c.twin.reply([]string{"nonsense"}), refused) // an error in the twin, too, so that its transaction is aborted
	} else {
		c.collect(args, c.twin.reply(args), "")
	}
	c.noReply = len(c.twin.out) == 0
	c.note(strings.ToLower(args[0]), args, keys)
}

const crossSlot = "-" + locate.ErrCrossSlot + "\r\n"

// notInMulti lists commands that the proxy refuses in a transaction, because they do not only concern the transaction's
// server.
var notInMulti = []string{"select", "hello", "auth", "client reply", "client tracking", "client caching", "script", "dbsize", "flushdb", "flushall",
	"subscribe", "unsubscribe", "psubscribe", "punsubscribe", "ssubscribe", "sunsubscribe", "pubsub"}

// refusal returns the beginning of the proxy's error for a command that a single Redis would execute, or "" if the proxy
// executes it, too. The proxy may differ from Redis in nothing else.
func (c *planner) refusal(keys []string, oneServer bool, args []string) string {
	name := strings.ToLower(args[0])
	if c.silenced() {
		return ""
	}
	if c.multi {
		for _, not := range notInMulti {
			if name == not || len(args) > 1 && name+" "+strings.ToLower(args[1]) == not {
				return "-ERR command '"
			}
		}
		if name == "watch" {
			return ""
		}
	}
	if len(keys) == 0 || !c.multi && !oneServer {
		return ""
	}
	owner := c.s.owner(keys[0])
	for _, key := range keys {
		if c.s.owner(key) != owner {
			return crossSlot
		}
	}
	if !c.multi && name != "watch" {
		return "" // only a transaction ties later commands to this server
	}
	if c.pinned != nil && c.pinned != owner {
		return crossSlot
	}
	c.pinned = owner
	return ""
}

// collect records out, which the twin has sent, as the replies and pushes that the client must get. If refused is not empty,
// the client must get this error instead of the reply.
func (c *planner) collect(args []string, out []byte, refused string) {
	c.s.w.Logf(c.id, "step %d: %.60q: the twin replies %.200q %s", len(c.steps), args, out, refused)
	for len(out) > 0 {
		n, err := element(out)
		if n == 0 || err != nil {
			panic(fmt.Sprintf("the twin replies %q to %q", out, args))
		}
		e := expected{args: args, want: out[:n], step: len(c.steps)}
		out = out[n:]
		stream, reply := streamOf(e.want)
		if refused != "" && reply && stream == "" {
			e.want, e.prefix = []byte(refused), true
		}
		if reply {
			e.changesSubscription = stream != "" && c.changesSubscription(elements(e.want))
			c.replies = append(c.replies, e)
		}
		if stream == "" || reply && !e.changesSubscription {
			continue
		}
		if key, invalidated := strings.CutPrefix(stream, allKeys); invalidated && key != "" {
			var known bool
			e.after, known = c.reads[key]
			e.optional = !known // the client has ended tracking since it read the key
			delete(c.reads, key)
		}
		c.pushes[stream] = append(c.pushes[stream], e)
	}
}

// changesSubscription reports whether a confirmation starts or ends a subscription. Other confirmations, such as that of a
// second SUBSCRIBE to the same channel, have no fixed position among the messages.
func (c *planner) changesSubscription(words []string) bool {
	kind, off := strings.CutSuffix(words[0], "unsubscribe")
	if !off {
		kind = strings.TrimSuffix(words[0], "subscribe")
	}
	return slices.Contains(c.names[kind], words[1]) == off
}

// note keeps track of the client's state after a command.
func (c *planner) note(name string, args, keys []string) {
	if name == "reset" {
		c.proto, c.db, c.muted, c.multi, c.pinned, c.queued = 2, 0, false, false, nil, nil
		c.endTracking()
		for kind := range c.names {
			c.unsubscribed(kind, slices.Clone(c.names[kind]))
		}
		return
	}
	if !c.multi && strings.HasSuffix(name, "subscribe") {
		c.noteSubscriptions(name, args[1:])
		return
	}
	switch {
	case name == "exec" && c.silenced():
		c.multi, c.pinned = false, nil
	case c.silenced(): // the command was refused
	case name == "exec" || name == "discard":
		if c.multi && bytes.HasPrefix(c.twin.out, []byte("*")) && c.twin.out[1] != '-' { // executed
			for _, key := range c.queued {
				c.reads[key] = len(c.replies)
			}
		}
		c.queued = nil
		if c.multi {
			c.multi, c.pinned = false, nil
		}
	case name == "multi" && !c.multi:
		c.multi, c.watched = true, c.pinned != nil
	case c.multi: // the command was queued or refused
	case name == "unwatch":
		c.pinned = nil
	case name == "hello" && len(args) > 1 && (args[1] == "2" || args[1] == "3"):
		if c.proto = int(args[1][0] - '0'); c.proto == 2 {
			c.makeInvalidationsOptional()
		}
	case name == "select" && len(args[1]) == 1 && args[1] != "x":
		c.db = int(args[1][0] - '0')
	case name == "client" && len(args) > 2:
		c.noteClient(args, strings.ToLower(args[1]), strings.ToLower(args[2]))
	}
	if c.remembers && !c.silenced() {
		c.noteReads(name, keys)
	}
}

// noteSubscriptions keeps track of the client's subscriptions after a command such as PSUBSCRIBE or UNSUBSCRIBE.
func (c *planner) noteSubscriptions(command string, names []string) {
	if kind, ok := strings.CutSuffix(command, "unsubscribe"); ok {
		if len(names) == 0 {
			names = c.names[kind]
		}
		c.unsubscribed(kind, slices.Clone(names))
		return
	}
	kind := strings.TrimSuffix(command, "subscribe")
	for _, name := range names {
		if !slices.Contains(c.names[kind], name) {
			c.names[kind] = append(c.names[kind], name)
		}
	}
}

// noteReads records that the server tracks the keys of a command that reads them.
func (c *planner) noteReads(command string, keys []string) {
	if !slices.Contains([]string{"get", "mget", "exists", "touch", "strlen", "type", "llen", "lrange", "ttl"}, command) {
		return
	}
	for _, key := range keys {
		if c.multi {
			c.queued = append(c.queued, key)
		} else {
			c.reads[key] = len(c.replies)
		}
	}
}

// noteClient keeps track of the client's state after a CLIENT command. what and how are its second
// and third words.
func (c *planner) noteClient(args []string, what, how string) {
	switch {
	case what == "reply" && how == "off":
		c.muted = true
	case what == "reply" && how == "on":
		c.muted = false
	case what == "tracking" && how == "on":
		c.tracking, c.remembers = true, len(args) == 3 || args[3] == "NOLOOP"
	case what == "tracking":
		c.endTracking()
	}
}

// endTracking is called when the client ends its tracking. It makes this pipeline's invalidations optional, because the
// proxy may get them too late to pass them on.
func (c *planner) endTracking() {
	c.tracking, c.remembers = false, false
	clear(c.reads)
	c.makeInvalidationsOptional()
}

func (c *planner) makeInvalidationsOptional() {
	for stream, list := range c.pushes {
		if strings.HasPrefix(stream, allKeys) {
			c.makeOptional(list)
		}
	}
}

// unsubscribed is called when the client ends subscriptions. It makes their messages in this pipeline optional, because the
// proxy may get them too late to pass them on.
func (c *planner) unsubscribed(kind string, names []string) {
	stream := map[string]string{"": "channel ", "p": "pattern ", "s": "shard "}[kind]
	for _, name := range names {
		c.makeOptional(c.pushes[stream+name])
		c.names[kind] = slices.DeleteFunc(c.names[kind], func(s string) bool { return s == name })
	}
}

func (c *planner) makeOptional(list []expected) {
	for i := range list {
		if list[i].step == len(c.steps) && !bytes.Contains(list[i].want, []byte("subscribe\r\n")) {
			list[i].optional = true
		}
	}
}

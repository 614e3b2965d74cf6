package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/resp"
)

// quorumModel is an Executor backed by a Redis model of its own. Each command takes a random time, but commands on
// one key stay in order. It checks that commands on locks are executed in their client's order.
type quorumModel struct {
	s    *scene
	twin *twin
	last map[string]time.Duration // when the last command on a key ends
	// The keys of both maps are names of clients. A client's Redis keys begin with its name. executedKeys counts the
	// plain keys in the client's executed commands. keysBefore has, for each pending command on a lock, the value that
	// executedKeys must have when the command is executed.
	keysBefore   map[string][]int
	executedKeys map[string]int
	fault        error
}

// newQuorumModel creates a model that observes the scene's servers.
func newQuorumModel(s *scene) *quorumModel {
	loop := &twinLoop{now: s.w.Now}
	k := &quorumModel{s: s, twin: twinClient(simredis.New(loop, simredis.Options{}), loop), last: map[string]time.Duration{},
		keysBefore: map[string][]int{}, executedKeys: map[string]int{}}
	s.observe = func(_ *server, _ int64, args [][]byte) {
		if len(args) > 1 && bytes.Contains(args[1], []byte(":plain")) {
			keys := args[1:] // of GET or MGET
			if strings.EqualFold(string(args[0]), "set") {
				keys = args[1:2]
			}
			for _, key := range keys {
				k.executedKeys[owner(key)]++
			}
		}
	}
	return k
}

// owner returns the client that a key belongs to.
func owner(key []byte) string {
	name, _, _ := strings.Cut(string(key), ":")
	return name
}

// quorumKeys returns a function for options.quorumKeys. This function creates a model, and passes it to the callback keep.
// lock is the Kind of the keys that hold locks.
func quorumKeys(keep func(*quorumModel), lock string) func(*scene) []proxy.QuorumKeys {
	return func(s *scene) []proxy.QuorumKeys {
		k := newQuorumModel(s)
		keep(k)
		has := func(text string) func([]byte) bool {
			return func(key []byte) bool { return bytes.Contains(key, []byte(text)) }
		}
		return []proxy.QuorumKeys{
			{Name: `locks[0] "*:lock*"`, Kind: lock, Matches: has(":lock"), Executor: k},
			{Name: `counters[0] "*:count*"`, Kind: proxy.KindCounter, Matches: has(":count"), Executor: k},
		}
	}
}

// Execute implements proxy.Executor. Commands on the same key are executed in order, and others
// after random delays. Some commands get their reply at once.
func (k *quorumModel) Execute(from ioloop.Loop, call proxy.QuorumCall, done misfit.ReplyFunc) (cancel func()) {
	call = call.Copy(nil)
	now := k.s.w.Now()
	at, free := now+k.s.between(0, 3*time.Millisecond), true
	for _, i := range call.Keys {
		last := k.last[string(call.Args[i])]
		at, free = max(at, last+1), free && last < now
	}
	if free && k.s.w.Rand().IntN(8) == 0 {
		done(k.execute(call), nil)
		return nil
	}
	for _, i := range call.Keys {
		k.last[string(call.Args[i])] = at
	}
	k.s.chaos.After(at-now, func() {
		reply := k.execute(call)
		k.s.chaos.After(k.s.between(0, 3*time.Millisecond), func() { from.Post(func() { done(reply, nil) }) })
	})
	return func() {}
}

// execute checks the order of a command, and returns its reply.
func (k *quorumModel) execute(call proxy.QuorumCall) []byte {
	var words []string
	for _, arg := range call.Args {
		words = append(words, string(arg))
	}
	k.s.w.Logf("quorum", "executes %q", words)
	if client := owner(call.Args[call.Keys[0]]); strings.Contains(words[call.Keys[0]], ":lock") {
		if want := k.keysBefore[client]; len(want) == 0 {
			k.fault = fmt.Errorf("%q was not sent", words)
		} else {
			if got := k.executedKeys[client]; got != want[0] {
				k.fault = fmt.Errorf("%q is executed after %d plain keys, want %d", words, got, want[0])
			}
			k.keysBefore[client] = want[1:]
		}
	}
	k.twin.reply([]string{"HELLO", strconv.Itoa(call.Protocol)})
	switch {
	case call.Name == "delifeq":
		if !k.holds(words[1], words[2]) {
			return []byte(":0\r\n")
		}
		return k.twin.reply([]string{"DEL", words[1]})
	case call.Name == "set" && len(words) > 4 && words[3] == "IFEQ":
		if !k.holds(words[1], words[4]) {
			return resp.AppendNull(nil, call.Protocol)
		}
		return k.twin.reply([]string{"SET", words[1], words[2], "PX", words[6]})
	}
	return bytes.Clone(k.twin.reply(words))
}

// holds reports whether a key has a value.
func (k *quorumModel) holds(key, value string) bool {
	text, ok := resp.Bulk(k.twin.reply([]string{"GET", key}))
	return ok && string(text) == value
}

// newMixedClient makes a client that pipelines about n commands on plain keys, locks and counters.
func newMixedClient(s *scene, k *quorumModel, address, name string, n int) *pipeliner {
	t := &pipeliner{s: s, address: address}
	c := &mixedClient{pipeliner: t, rng: s.w.Rand(), twin: newTwin(s), k: k, name: name}
	for len(t.expected) < n {
		c.randomAction()
	}
	return t
}

// mixedClient composes the pipeline of a client that uses plain keys, locks and counters.
type mixedClient struct {
	*pipeliner
	rng       *rand.Rand
	twin      *twin
	k         *quorumModel
	name      string
	plainKeys int // number of plain keys in the commands so far
	values    int
}

// do adds a command to the pipeline. plain is the number of plain keys in it.
func (c *mixedClient) do(plain int, args ...string) {
	c.request = resp.AppendCommand(c.request, args...)
	c.expected = append(c.expected, exchange{args: args, reply: bytes.Clone(c.twin.reply(args))})
	c.plainKeys += plain
}

// lock adds a command that must be executed after all commands before it.
func (c *mixedClient) lock(args ...string) {
	c.k.keysBefore[c.name] = append(c.k.keysBefore[c.name], c.plainKeys)
	c.do(0, args...)
}

// refused adds a command that the proxy refuses, while a single Redis executes it.
func (c *mixedClient) refused(args ...string) {
	c.request = resp.AppendCommand(c.request, args...)
	c.expected = append(c.expected, exchange{args: args, reply: []byte("-ERR command '" + strings.ToLower(args[0]) + "' is not supported on the "), begins: true})
}

func (c *mixedClient) key(kind string) string {
	return c.name + ":" + kind + strconv.Itoa(c.rng.IntN(4))
}

func (c *mixedClient) value() string {
	c.values++
	return c.name + "v" + strconv.Itoa(c.values)
}

// randomAction adds one or more random commands to the pipeline.
func (c *mixedClient) randomAction() {
	lock, count, plain := c.key("lock"), c.key("count"), c.key("plain")
	switch c.rng.IntN(18) {
	case 0, 1:
		c.do(1, "SET", plain, c.value())
	case 2, 3:
		c.do(1, "GET", plain)
	case 4:
		keys := []string{"MGET", plain, c.key("plain"), c.key("plain")}
		c.do(3, keys...)
	case 5:
		c.do(0, "PING")
	case 6:
		c.do(0, "INCR", count)
	case 7:
		c.do(0, "INCRBY", count, "5")
	case 8:
		c.do(0, "MGET", count, c.key("count"))
	case 9:
		c.do(0, "DEL", count)
	case 10, 11:
		c.lock("SET", lock, c.value(), "NX", "PX", "10000000")
	case 12:
		c.lock("GET", lock)
	case 13:
		c.lock("DEL", lock)
	case 14:
		c.refused("MGET", lock, plain)
	case 15:
		c.refused("DEL", count, lock)
	case 16:
		c.transaction(lock)
	case 17:
		c.do(0, "HELLO", strconv.Itoa(2+c.rng.IntN(2)))
	}
}

// transaction adds a transaction like those with which some lock libraries release or extend locks.
func (c *mixedClient) transaction(lock string) {
	c.do(0, "WATCH", lock)
	c.lock("GET", lock)
	switch c.rng.IntN(8) {
	case 0:
		c.lock("DEL", lock)
	case 1:
		c.do(1, "SET", c.key("plain"), c.value())
	case 2:
		c.do(0, "INCR", c.key("count"))
	case 3:
		c.do(0, "UNWATCH")
		return
	}
	c.do(0, "MULTI")
	switch c.rng.IntN(4) {
	case 0:
		c.do(0, "DEL", lock)
	case 1:
		c.do(0, "UNLINK", lock)
	case 2:
		c.do(0, "PEXPIRE", lock, "20000000")
	case 3:
		c.do(0, "EXPIRE", lock, "20000")
	}
	if c.rng.IntN(8) == 0 {
		c.do(0, "DISCARD")
		return
	}
	c.lock("EXEC")
}

// runMixedPipelines runs clients that pipeline n commands each on all kinds of keys. lock is the Kind of the keys that hold
// locks.
func runMixedPipelines(seed uint64, trace io.Writer, lock string, clients, n int) error {
	var k *quorumModel
	s := newScene(seed, trace, options{servers: 2, loops: 1 + int(seed%2), quorumKeys: quorumKeys(func(made *quorumModel) { k = made }, lock)})
	var all []*pipeliner
	for i := range clients {
		all = append(all, newMixedClient(s, k, proxyAddress(i%len(s.loops)), "c"+strconv.Itoa(i), n))
		all[i].start()
	}
	for _, t := range all {
		s.w.RunUntil(func() bool { return t.fault != nil || t.next == len(t.expected) }, time.Hour)
		if t.fault == nil && t.next < len(t.expected) {
			t.fault = fmt.Errorf("after an hour it has %d of %d replies", t.next, len(t.expected))
		}
	}
	s.run(time.Second) // to catch surplus replies
	faults := []error{k.fault}
	for i, t := range all {
		if t.fault != nil {
			faults = append(faults, fmt.Errorf("client %d: %w", i, t.fault))
		}
	}
	return errors.Join(faults...)
}

func TestPipelinesOfLocksCountersAndPlainKeysAreAnsweredAsByOneRedis(t *testing.T) {
	explore(t, tier.Seeds(60, 3000), func(seed uint64, trace io.Writer) error {
		return runMixedPipelines(seed, trace, proxy.KindLock, 4, 200)
	})
}

// Commands on counters do not wait for earlier replies. If locks are configured as counters, they are executed too early.
func TestExecutingLocksOutOfOrderIsCaught(t *testing.T) {
	for seed := range uint64(5) {
		err := runMixedPipelines(seed, nil, proxy.KindCounter, 1, 200)
		if err == nil || !strings.Contains(err.Error(), "is executed after") {
			t.Errorf("not caught with seed %d: %v", seed, err)
		}
	}
}

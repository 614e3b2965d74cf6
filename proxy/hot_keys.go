package proxy

import (
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/multi"
	"ringmain/resp"
)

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
		choice := s.manyKeys.Choice()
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
func (s *Session) chooseQueuedKey(tx *multi.Transaction) *hotkeys.Choice {
	if len(tx.Queued) == 0 {
		return nil
	}
	q := &tx.Queued[rand.IntN(len(tx.Queued))]
	if q.Local() || q.Publish != nil {
		return nil
	}
	a := &s.core.sampleArgs
	a.args = command.ArgumentsOf(a.args[:0], tx.Request(q))
	choice := s.core.choices.get()
	choice.Keys = 0
	chooseKey(choice, q.Cmd, a.args)
	choice.Keys *= len(tx.Queued)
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

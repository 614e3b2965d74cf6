package quorumkeys

import (
	"bytes"
	"math"
	"slices"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/scripts"
)

// This file recognises the commands that show a lock or a job queue. Keys that match no pattern do not belong in a cache then.

// sign says when a command shows a lock or a queue.
type sign uint8

const (
	noSign   sign = iota
	setsLock      // with NX and a TTL, on a key with a word such as "lock"
	awaits        // on any key, because nobody waits for a cached value
	takes         // on a key with a word such as "job"
	adds          // on a key with a word such as "queue"
	runs          // as adds, if the script adds or takes elements
)

// signRow has the sign of a command with at least minArgs arguments.
type signRow struct {
	minArgs int32
	sign    sign
}

// signs has a row for each Command.ID.
var signs = func() []signRow {
	rows := slices.Repeat([]signRow{{minArgs: math.MaxInt32}}, command.Unlisted()+1)
	for row, names := range map[signRow][]string{
		{6, setsLock}: {"set"}, // SET key token NX PX 100
		{2, awaits}:   {"blpop", "brpop", "blmove", "brpoplpush", "blmpop", "bzpopmin", "bzpopmax", "bzmpop", "xreadgroup"},
		{2, takes}:    {"lpop", "rpop", "lmove", "rpoplpush", "lmpop", "zpopmin", "zpopmax", "zmpop"},
		{3, adds}:     {"lpush", "rpush", "xadd", "zadd"},
		{4, runs}:     {"eval", "evalsha"},
	} {
		for _, name := range names {
			rows[command.ByName([]byte(name)).ID()] = row
		}
	}
	return rows
}()

// MayShowMisfit reports whether a request must be passed to NoteMisfit. It is one comparison, and false for GET and SET with at most a TTL.
func MayShowMisfit(cmd *command.Command, args [][]byte) bool {
	return len(args) >= int(signs[cmd.ID()].minArgs)
}

// NoteMisfit tells the operator if a request shows a lock or a job queue in a cache, whether or not it will succeed. Its keys must have the
// account's key_prefix. Locks are only noticed beside a quorum.
func (c Client) NoteMisfit(cmd *command.Command, args [][]byte) {
	sign := signs[cmd.ID()].sign
	if sign == runs && scripts.ByDigest(cmd) && !c.s.Loop.Scripts.MovesJobs(cmd, args) { // a digest is cheaper to look up than a key to search
		return
	}
	key := cmd.FirstKey(args)
	own := key
	if t := c.s.Tenant(); t != nil {
		own = bytes.TrimPrefix(key, t.Prefix())
	}
	switch {
	case key == nil:
	case sign == setsLock:
		if c.s.Loop.Caches != nil && isSetOfLock(args) && misfit.HasLockWord(own) {
			c.noteLock(key, cmd.Name, args, false)
		}
	case sign == awaits && (!misfit.HasLockWord(own) || misfit.HasQueueWord(own)), // some libraries wait for a lock in this way
		sign == takes && (misfit.HasJobWord(own) || movesToOtherList(cmd, args)), (sign == adds || sign == runs) && misfit.HasQueueWord(own):
		if pool := c.cacheToExamine(key, &c.pool.queueLooks); pool != "" && (sign != runs || c.s.Loop.Scripts.MovesJobs(cmd, args)) {
			c.noteQueue(pool, key, cmd)
		}
	}
}

// movesToOtherList reports whether a request moves an element between two lists, as workers do to keep a job until it is done.
func movesToOtherList(cmd *command.Command, args [][]byte) bool {
	return (cmd.Name == "rpoplpush" || cmd.Name == "lmove") && len(args) > 2 && !bytes.Equal(args[1], args[2])
}

// isSetOfLock reports whether a SET has NX and a TTL.
func isSetOfLock(args [][]byte) bool {
	has := func(option string) bool {
		return slices.ContainsFunc(args[3:], func(arg []byte) bool { return command.IsWord(arg, option) })
	}
	return has("nx") && (has("px") || has("ex") || has("pxat") || has("exat"))
}

// noteQueue counts a command on a queue for the status, and logs the first one of its kind.
func (c Client) noteQueue(pool string, key []byte, cmd *command.Command) {
	loop, name := c.s.Loop, misfit.Name(key)
	if loop.Peers.Misfits.Queues.Note(misfit.CachedQueue{Pool: pool, Command: cmd.Name}, name, loop.Events.Now()) == 1 {
		loop.Log.Info("a job queue is in a cache, which can forget it", "command", cmd.Name, "key", name, "database", c.s.Client().Database,
			"pool", pool, "cure", "Keep it on another Redis, or in a durable pool.")
	}
}

package quorumkeys

import (
	"bytes"
	"math"
	"slices"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/wording"
	"ringmain/proxy/scripts"
)

// This file refuses what a cache must not forget: locks, job queues and lists of tags. It remembers nothing between commands.

// sign says when a command shows one of these.
type sign uint8

const (
	noSign   sign = iota
	setsLock      // with NX and a TTL, on a key with a word such as "lock", or with a token
	awaits        // a queue, on any key, because nobody waits for a cached value
	takes         // a queue, on a key with a word such as "job"
	adds          // a queue, on a key with a word such as "queue"
	tags          // a list of tags, by its name
	stores        // a tagged item of Symfony, by its value
	scores        // as adds or tags
	runs          // as adds if the script adds or takes elements, and a lock if it is a lock library's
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
		{3, adds}:     {"lpush", "rpush", "xadd"},
		{4, stores}:   {"setex"},
		{3, tags}:     {"sadd"},
		{3, scores}:   {"zadd"},
		{4, runs}:     {"eval", "evalsha"},
	} {
		for _, name := range names {
			rows[command.ByName([]byte(name)).ID()] = row
		}
	}
	return rows
}()

// MayShowMisfit reports whether a request must be passed to RefusesMisfit. It is one comparison, and false for GET and SET with at most a TTL.
func MayShowMisfit(cmd *command.Command, args [][]byte) bool {
	return len(args) >= int(signs[cmd.ID()].minArgs)
}

// RefusesMisfit answers a request with an error, and returns true, if it would give a cache something that it must not forget. Its keys
// must have the account's key_prefix.
func (c Client) RefusesMisfit(cmd *command.Command, args [][]byte) bool {
	text := c.misfitError(cmd, args)
	if text != "" {
		c.s.AbortTransaction()
		c.s.Unsupported(text)
	}
	return text != ""
}

// misfitError returns the error for RefusesMisfit, or "".
func (c Client) misfitError(cmd *command.Command, args [][]byte) string {
	sign, script := signs[cmd.ID()].sign, scripts.Use{}
	switch sign {
	case setsLock:
		return c.refusalOfSet(args)
	case stores:
		if !misfit.IsTaggedItem(args[3]) || !c.s.Loop.RefusesSymfonyTags() {
			return ""
		}
	case runs:
		if script = c.s.Loop.Scripts.UseOf(cmd, args); script == (scripts.Use{}) {
			return ""
		}
	}
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		key, pool := args[i], c.cacheOf(args[i])
		if pool == "" {
			continue
		}
		switch own := c.ownPart(key); {
		case script.IsOnLock:
			if text := c.cachedLock(pool, key, c.databaseOf(cmd.Name, args), script.TakesLock); text != "" {
				return text
			}
		case sign == stores:
			return c.refuseTags(pool, key, cmd, misfit.SymfonyTags)
		case (sign == tags || sign == scores) && misfit.TagPattern(own) != "":
			return c.refuseTags(pool, key, cmd, misfit.TagPattern(own))
		case sign == awaits && (!misfit.HasLockWord(own) || misfit.HasQueueWord(own)), // some libraries wait for a lock in this way
			sign == takes && (misfit.HasJobWord(own) || movesToOtherList(cmd, args)),
			(sign == adds || sign == scores || sign == runs) && misfit.HasQueueWord(own):
			c.noteQueue(misfit.CachedQueue{Pool: pool, Command: cmd.Name}, key, misfit.QueuePattern(key))
			return c.notDurable("job queue", misfit.QueuePattern(own), "keep it in a durable pool, or on another Redis")
		}
	}
	return ""
}

// refuseTags is misfitError for a command that needs a list of tags with this pattern.
func (c Client) refuseTags(pool string, key []byte, cmd *command.Command, pattern string) string {
	c.noteQueue(misfit.CachedQueue{Pool: pool, Command: cmd.Name, IsTags: true}, key, pattern)
	return c.notDurable("list of tags, and then miss invalidations", pattern, "keep tagged items in a durable pool")
}

// cacheOf returns the pool of a key if that is a cache, unless a pattern says where the key belongs, or accepts its loss.
func (c Client) cacheOf(key []byte) string {
	loop := c.s.Loop
	pool := loop.Servers.Snapshot().PoolOf(c.s.Scope(), key)
	if !pool.Reroutes && !loop.Caches[pool.Name] || loop.MayForget(key) { // a follower only knows from the plan that it has a cache
		return ""
	}
	for i := range loop.QuorumKeys {
		if loop.QuorumKeys[i].Matches(key) {
			return ""
		}
	}
	return pool.Name
}

// notDurable returns a refusal. Its code is not ERR, which phpredis would only turn into false.
func (c Client) notDurable(what, pattern, cure string) string {
	text := "NOTDURABLE a cache can forget this " + what + ": " + cure + ", or accept its loss in may_forget (RINGMAIN_MAY_FORGET). " +
		`Its pattern is "` + pattern + `"`
	if c.s.Tenant() != nil {
		text += ", after the account's key_prefix"
	}
	return text
}

// movesToOtherList reports whether a request moves an element between two lists, as workers do to keep a job until it is done.
func movesToOtherList(cmd *command.Command, args [][]byte) bool {
	return (cmd.Name == "rpoplpush" || cmd.Name == "lmove") && len(args) > 2 && !bytes.Equal(args[1], args[2])
}

// noteQueue counts a refused command on a queue or a list of tags for the status, and logs the first one of its kind.
func (c Client) noteQueue(source misfit.CachedQueue, key []byte, pattern string) {
	if loop := c.s.Loop; loop.Peers.Misfits.Queues.Note(source, pattern, loop.Events.Now()) == 1 {
		loop.Log.Warn("a cache refuses a job queue or a list of tags, because it could forget it", "command", source.Command,
			"key", wording.LoggedKey(loop.Log, key), "database", c.s.Client().Database, "pool", source.Pool,
			"cure", "Keep it in a durable pool, or accept its loss in may_forget.")
	}
}

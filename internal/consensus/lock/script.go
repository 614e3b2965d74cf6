package lock

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/consensus/lock/scripts"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/dbkey"
	"ringmain/internal/wording"
	"ringmain/resp"
)

// script is an EVAL or EVALSHA of a known lock script. Ringmain never runs the script. Instead, the engine takes,
// extends, releases or reads the locks itself, and replies as the script would.
type script struct {
	*command
	entry *scripts.Entry
	argv  [][]byte // the script's arguments after its keys
}

// eval executes EVAL, EVALSHA and their read-only variants.
func (c *command) eval() (cancel func()) {
	entry, err := c.recognise()
	if err != nil {
		return c.fail(err)
	}
	first := 3 // the index of the first key: EVAL text numkeys key …
	if c.Keys[0] != first || len(c.Args) < first+len(c.Keys) {
		return c.fail(misfit.AsInRedis(resp.TextSyntax))
	}
	s := &script{command: c, entry: entry, argv: c.Args[first+len(c.Keys):]}
	if err := s.argumentError(); err != nil {
		return c.fail(err)
	}
	if s.entry.Class == scripts.Query {
		return s.query()
	}
	r, err := s.operation()
	if err != nil {
		return c.fail(err)
	}
	switch s.entry.Class {
	case scripts.Release:
		return s.release(r)
	case scripts.Extend:
		return c.e.Extend(r, s.answer(s.replyOr(s.entry.Other)))
	case scripts.Acquire:
		return c.e.Acquire(r, s.answer(s.replyOr(s.entry.Other)))
	}
	mayTakeFree := s.entry.New == 0 || string(s.argv[s.entry.New-1]) == "yes"
	if !mayTakeFree {
		return c.e.Extend(r, s.answer(s.replyOr(s.entry.Gone)))
	}
	return c.e.AcquireOrExtend(r, s.answer(s.replyOr(s.entry.Other)))
}

// recognise finds the script that a command refers to.
func (c *command) recognise() (entry *scripts.Entry, err *misfit.Error) {
	source := c.Args[1]
	if strings.HasPrefix(c.Name, "evalsha") {
		if entry, ok := scripts.BySHA(string(source)); ok {
			return entry, nil
		}
		if source = c.Text; source == nil {
			return nil, misfit.AsInRedis("NOSCRIPT No matching script. Please use EVAL.")
		}
	}
	if entry, ok := scripts.Recognise(string(source)); ok {
		return entry, nil
	}
	return nil, c.refusal(misfit.UnknownScript, fmt.Sprintf("the script %x, which is not a known lock script,", sha1.Sum(source)))
}

// argumentError refuses a script that quorums do not support, or whose arguments are unexpected.
func (s *script) argumentError() *misfit.Error {
	of := "the script of " + s.entry.Libraries[0]
	switch {
	case s.entry.Class == scripts.Unsupported:
		return misfit.UnknownScript.Errorf("%s is not supported on lock keys (%s): %s", of, s.pattern.Name, s.entry.Why)
	case strings.HasSuffix(s.Name, "_ro") && s.entry.Class != scripts.Query:
		return misfit.AsInRedis("ERR Write commands are not allowed from read-only scripts.")
	case s.entry.Keys > 0 && len(s.Keys) != s.entry.Keys:
		return misfit.UnknownScript.Errorf("%s is for %d key, not %d", of, s.entry.Keys, len(s.Keys))
	case len(s.argv) < s.entry.Args:
		return misfit.UnknownScript.Errorf("%s takes %s after its keys, not %d", of, wording.Count(s.entry.Args, "argument"), len(s.argv))
	case s.entry.Selects:
		return s.databaseError(of)
	}
	return nil
}

// databaseError returns an error unless the keys are those of the database that the script selects. The session has named them
// so if that database has locks. of describes the script.
func (s *script) databaseError(of string) *misfit.Error {
	selected, ok := parseNumber(s.argv[0])
	if !ok || selected < 0 {
		return misfit.UnknownScript.Errorf("%s takes the number of a database after its keys", of)
	}
	if database, _ := dbkey.Split(s.Args[s.Keys[0]]); int64(database) != selected {
		return misfit.Database.Errorf("%s selects database %d, which has no lock keys (%s): add %[2]d to Ringmain's setting `databases`, or to --databases",
			of, selected, s.pattern.Name)
	}
	return nil
}

// operation returns a Request that has the same effect as the script.
func (s *script) operation() (r Request, err *misfit.Error) {
	token := s.argv[s.entry.Token-1]
	if err := tokenError(token); err != nil {
		return r, err
	}
	r = s.request(token, 0)
	slices.Sort(r.Keys)
	r.Keys = slices.Compact(r.Keys) // scripts accept a key that is given twice
	if s.entry.Prefix > 0 {
		n, ok := parseNumber(s.argv[s.entry.Prefix-1])
		if !ok || n <= 0 {
			return r, misfit.UnknownScript.Errorf("the script of %s has no token", s.entry.Libraries[0])
		}
		r.Prefix = int(min(n, int64(len(token))))
	}
	if s.entry.TTL == 0 {
		return r, nil
	}
	r.TTL, err = s.ttlArgument()
	r.Add = s.entry.Adds > 0 && string(s.argv[s.entry.Adds-1]) == "0"
	if err == nil && !r.Add { // if r.Add is set, Extend checks the TTL when it has added the remaining time
		err = s.e.ttlError(s.Pattern, r.TTL)
	}
	return r, err
}

// ttlArgument parses the TTL in the script's arguments.
func (s *script) ttlArgument() (ttl time.Duration, err *misfit.Error) {
	n, ok := parseNumber(s.argv[s.entry.TTL-1])
	if !ok {
		return 0, misfit.AsInRedis(resp.TextNotInteger)
	}
	if n <= 0 && s.entry.Persists {
		return 0, misfit.NoTTL.Errorf("lock keys (%s) need a TTL, which the script of %s would remove", s.pattern.Name, s.entry.Libraries[0])
	}
	unit := time.Millisecond
	if s.entry.Unit == scripts.Seconds {
		unit = time.Second
	}
	if ttl, ok = multiply(n, unit); !ok {
		return 0, invalidExpiry(s.Name)
	}
	if s.entry.Unit == scripts.UnixMilliseconds {
		ttl = (ttl - s.e.clock.Now().Wall).Truncate(time.Millisecond)
	}
	return ttl, nil
}

// replyOr returns a callback, which encodes the reply that the script would return. If the result is No, the callback
// encodes refusal instead.
func (s *script) replyOr(refusal scripts.Reply) func(Result) []byte {
	return func(r Result) []byte {
		switch {
		case r.Verdict == No:
			return s.encode(refusal, outcome{})
		case r.Extended && s.entry.Again.Shape != 0:
			return s.encode(s.entry.Again, outcome{count: len(s.Keys)})
		}
		return s.encode(s.entry.OK, outcome{count: len(s.Keys)})
	}
}

// release releases all locks, but only if the token holds all of them. For some scripts (Entry.Each), it releases each
// lock that the token holds, even if the token does not hold the others.
func (s *script) release(r Request) (cancel func()) {
	releaseAll := func() (cancel func()) {
		return s.e.Release(r, func(result Result) {
			switch {
			case result.Verdict == Failed:
				s.done.Fail(result.Err)
			case s.entry.Each || result.Count == len(r.Keys):
				s.done(s.encode(s.entry.OK, outcome{count: result.Count}), nil)
			case s.entry.Gone == s.entry.Other: // the reply is the same, whether the lock is free or another token holds it
				s.done(s.encode(s.entry.Other, outcome{}), nil)
			default: // query finds out whether the lock is free or another token holds it
				s.query()
			}
		})
	}
	if s.entry.Each || len(r.Keys) == 1 {
		return releaseAll()
	}
	// The method Release compares the tokens again, so it does no harm if the lock changes after this query. Like a
	// release, the query cannot be cancelled, and does not wait until the servers have capacity for it.
	s.e.queryBy(s.e.scheduleUrgent, r, func(states []State, err *misfit.Error) {
		switch o := outcomeOf(states, r.Token); {
		case err != nil:
			s.done.Fail(err)
		case o.mine:
			releaseAll()
		default:
			s.done(s.encode(s.entry.Other, outcome{}), nil)
		}
	})
	return nil
}

// query reads the state of the locks, and replies as the script would.
func (s *script) query() (cancel func()) {
	var token string
	if s.entry.Token > 0 {
		token = string(s.argv[s.entry.Token-1])
	}
	return s.read(func(states []State) []byte {
		o := outcomeOf(states, token)
		switch {
		case s.entry.Class == scripts.Query && (o.mine || s.entry.Token == 0 && o.held):
			return s.encode(s.entry.OK, o)
		case o.held:
			return s.encode(s.entry.Other, o)
		}
		return s.encode(s.entry.Gone, o)
	})
}

// outcome has the values that the reply of a script can depend on.
type outcome struct {
	count  int           // the number of keys that were changed
	held   bool          // somebody holds one of the locks
	mine   bool          // the script's token holds all the locks
	holder string        // the token that holds the lock; if several locks are held, the holder of the first of them
	left   time.Duration // the shortest remaining time of the locks
}

func outcomeOf(states []State, token string) outcome {
	o := outcome{mine: true}
	for i, state := range states {
		o.held = o.held || state.Held
		o.mine = o.mine && state.Held && state.Token == token
		if i == 0 || state.Left < o.left {
			o.left = state.Left
		}
	}
	if i := slices.IndexFunc(states, func(s State) bool { return s.Held }); i >= 0 {
		o.holder = states[i].Token
	}
	return o
}

// encode encodes a reply.
func (s *script) encode(reply scripts.Reply, o outcome) []byte {
	switch reply.Shape {
	case scripts.Integer:
		return intReply(reply.Int)
	case scripts.Status:
		return redcon.AppendString(nil, reply.Text)
	case scripts.Bulk:
		return redcon.AppendBulkString(nil, reply.Text)
	case scripts.Failure:
		return redcon.AppendError(nil, reply.Text)
	case scripts.KeyCount:
		return intReply(int64(o.count))
	case scripts.TTL:
		return intReply(o.left.Milliseconds())
	case scripts.TTLSeconds:
		return intReply((o.left.Milliseconds() + 500) / 1000)
	case scripts.Holder:
		b := redcon.AppendArray(nil, 2)
		if !o.held {
			return redcon.AppendInt(resp.AppendNull(b, s.Protocol), -2)
		}
		return redcon.AppendInt(redcon.AppendBulkString(b, o.holder), o.left.Milliseconds())
	}
	return resp.AppendNull(nil, s.Protocol)
}

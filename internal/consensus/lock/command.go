package lock

import (
	"bytes"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/consensus/lock/scripts"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/dbkey"
	"ringmain/resp"
)

// command is a client's command in progress.
type command struct {
	voting.Command
	e       *Engine
	pattern *Pattern
	done    misfit.ReplyFunc
}

// commands lists the commands that clients can use on lock keys. least and most are the minimum and maximum number of
// arguments, including the name of the command. If most is 0, there is no maximum.
var commands = map[string]struct {
	least, most int
	carryOut    func(c *command) (cancel func())
}{
	"set":             {3, 0, (*command).set},
	"setnx":           {3, 3, (*command).setnx},
	"get":             {2, 2, (*command).get},
	"exists":          {2, 0, (*command).exists},
	"ttl":             {2, 2, (*command).ttl},
	"pttl":            {2, 2, (*command).pttl},
	"type":            {2, 2, (*command).typeOf},
	"del":             {2, 0, (*command).del},
	"unlink":          {2, 0, (*command).del},
	"delex":           {2, 0, (*command).delex},
	"delifeq":         {3, 3, (*command).delifeq},
	"eval":            {4, 0, (*command).eval},
	"eval_ro":         {4, 0, (*command).eval},
	"evalsha":         {4, 0, (*command).eval},
	"evalsha_ro":      {4, 0, (*command).eval},
	"ringmain.lock":   {5, 7, (*command).lock},
	"ringmain.extend": {5, 5, (*command).extend},
	"ringmain.unlock": {3, 3, (*command).delifeq},
	"ringmain.fence":  {3, 3, (*command).fence},
}

const (
	// maxKeys is the maximum number of keys in a command. maxSize is the maximum size of a key or
	// token in bytes.
	maxKeys = 1024
	maxSize = 64 << 10
)

// Do executes a client's command; see voting.Engine.
func (e *Engine) Do(request voting.Command, done misfit.ReplyFunc) (cancel func()) {
	c := &command{Command: request, e: e, pattern: &e.settings.Patterns[request.Pattern], done: done}
	known, ok := commands[c.Name]
	switch {
	case !ok:
		return c.refuse(strings.ToUpper(strings.ReplaceAll(c.Name, "|", " ")))
	case len(c.Args) < known.least || known.most > 0 && len(c.Args) > known.most:
		return c.fail(misfit.AsInRedis(resp.TextWrongArity(c.Name)))
	case len(c.Keys) > maxKeys:
		return c.fail(misfit.Other.Errorf("at most %d lock keys in one command", maxKeys))
	}
	for _, k := range c.Keys {
		if len(dbkey.Key(c.Args[k])) > maxSize {
			return c.fail(misfit.Other.Errorf("lock keys are at most %d bytes long", maxSize))
		}
	}
	return known.carryOut(c)
}

func (c *command) fail(err *misfit.Error) (cancel func()) {
	c.done.Fail(err)
	return nil
}

// refuse replies that a command, or one of its options, cannot be used on lock keys. unsupported is this command or
// option, for example "SET GET".
func (c *command) refuse(unsupported string) (cancel func()) {
	return c.fail(c.refusal(misfit.Unsupported, unsupported))
}

func (c *command) refusal(cause misfit.Cause, unsupported string) *misfit.Error {
	return cause.Errorf("%s is not supported on lock keys (%s): they allow %s", unsupported, c.pattern.Name, c.pattern.Allows())
}

// Allows lists the commands that the pattern's keys support, for error messages.
func (p *Pattern) Allows() string {
	list := "SET key token NX PX ms, SET key token XX PX ms, SET key token IFEQ token PX ms, "
	if p.DefaultTTL > 0 {
		list += "SETNX, "
	}
	list += "GET, EXISTS, TTL, PTTL, TYPE, "
	if p.AllowDel {
		list += "DEL, UNLINK, "
	}
	return list + "DELEX key IFEQ token, DELIFEQ, EVAL and EVALSHA of the known lock scripts, RINGMAIN.LOCK, RINGMAIN.EXTEND, RINGMAIN.UNLOCK, RINGMAIN.FENCE"
}

// request returns a Request for all keys of the command.
func (c *command) request(token []byte, ttl time.Duration) Request {
	r := Request{Pattern: c.Pattern, Token: string(token), TTL: ttl}
	for _, k := range c.Keys {
		r.Keys = append(r.Keys, string(c.Args[k]))
	}
	return r
}

// tokenError checks the length of a token.
func tokenError(token []byte) *misfit.Error {
	switch {
	case len(token) == 0:
		return misfit.Other.Errorf("a lock's token must not be empty")
	case len(token) > maxSize:
		return misfit.Other.Errorf("a lock's token is at most %d bytes long", maxSize)
	}
	return nil
}

// ttlError checks that a TTL is within the limits of a pattern.
func (e *Engine) ttlError(pattern int, ttl time.Duration) *misfit.Error {
	p := &e.settings.Patterns[pattern]
	switch {
	case ttl < p.MinTTL:
		return misfit.ShortTTL.Errorf("a TTL of %v is less than min_ttl of lock keys (%s), %v", ttl, p.Name, p.MinTTL)
	case ttl > p.MaxTTL:
		err := misfit.LongTTL.Errorf("a TTL of %v is more than max_ttl of lock keys (%s), %v", ttl, p.Name, p.MaxTTL)
		err.Advice = "shorten it, or raise max_ttl or --max-ttl (at most 1h)"
		return err
	}
	return nil
}

// invalid checks a token and a TTL.
func (c *command) invalid(token []byte, ttl time.Duration) *misfit.Error {
	if err := tokenError(token); err != nil {
		return err
	}
	return c.e.ttlError(c.Pattern, ttl)
}

// answer returns a callback for the result r of an operation. If the operation has failed, the callback sends the
// client the error. Otherwise, it sends reply(r), and stores in c.Promise the latest time at which this reply may be
// sent.
func (c *command) answer(reply func(Result) []byte) func(Result) {
	return func(r Result) {
		if r.Verdict == Failed {
			c.done.Fail(r.Err)
			return
		}
		if c.Promise != nil && r.latest != (voting.Instant{}) {
			*c.Promise = voting.Promise{Latest: r.latest, Instead: redcon.AppendError(nil, c.late(r))}
			if r.lease.terms.canGrow() {
				c.Promise.Renew = func() { c.renew(r, reply) }
			}
		}
		c.done(reply(r), nil)
	}
}

// renew implements voting.Promise.Renew. If it fails, the promise stays broken, so the caller cancels the command.
func (c *command) renew(late Result, reply func(Result) []byte) {
	c.Promise.Renew = nil
	c.e.renew(late, func(r Result) {
		if r.Verdict != Yes {
			r = failed(c.late(late))
		}
		c.answer(reply)(r)
	})
}

// late returns the error that the client gets if the reply would arrive too late. By then, the lock has already been
// taken or extended.
func (c *command) late(r Result) string {
	if r.takenOp != "" {
		return "NOQUORUM the proxy was too slow for a lock of that TTL: it is released"
	}
	return "UNCERTAIN the lock may end with its old TTL or with the new one: the proxy was too slow"
}

// setnx executes SETNX key token. The lock gets the default TTL of its pattern.
func (c *command) setnx() (cancel func()) {
	ttl := c.pattern.DefaultTTL
	if ttl == 0 {
		return c.fail(c.needTTL())
	}
	if err := c.invalid(c.Args[2], ttl); err != nil {
		return c.fail(err)
	}
	return c.e.Acquire(c.request(c.Args[2], ttl), c.answer(func(r Result) []byte { return boolReply(r.Verdict == Yes) }))
}

func (c *command) needTTL() *misfit.Error {
	return misfit.NoTTL.Errorf("lock keys need a TTL (%s): SET key token NX PX ms, or set default_ttl", c.pattern.Name)
}

// read reads the state of all locks of the command. encode converts these states to the reply for the client.
func (c *command) read(encode func(all []State) []byte) (cancel func()) {
	return c.e.Query(c.request(nil, 0), func(states []State, err *misfit.Error) {
		if err != nil {
			c.done.Fail(err)
			return
		}
		c.done(encode(states), nil)
	})
}

// get executes GET. The reply is the token of the lock.
func (c *command) get() (cancel func()) {
	return c.read(func(all []State) []byte {
		if !all[0].Held {
			return resp.AppendNull(nil, c.Protocol)
		}
		return redcon.AppendBulkString(nil, all[0].Token)
	})
}

// exists executes EXISTS. The reply is the number of locks that are held.
func (c *command) exists() (cancel func()) {
	return c.read(func(all []State) []byte {
		n := int64(0)
		for _, s := range all {
			if s.Held {
				n++
			}
		}
		return intReply(n)
	})
}

func (c *command) typeOf() (cancel func()) {
	return c.read(func(all []State) []byte {
		if all[0].Held {
			return redcon.AppendString(nil, "string")
		}
		return redcon.AppendString(nil, "none")
	})
}

func (c *command) pttl() (cancel func()) {
	return c.read(func(all []State) []byte {
		if !all[0].Held {
			return intReply(-2)
		}
		return intReply(all[0].Left.Milliseconds())
	})
}

// ttl executes TTL. It rounds to whole seconds, as Redis does.
func (c *command) ttl() (cancel func()) {
	return c.read(func(all []State) []byte {
		if !all[0].Held {
			return intReply(-2)
		}
		return intReply((all[0].Left.Milliseconds() + 500) / 1000)
	})
}

// del executes DEL or UNLINK. It also releases locks that other clients hold, so it is only allowed with allow_del.
func (c *command) del() (cancel func()) {
	if !c.pattern.AllowDel {
		return c.fail(misfit.Delete.Errorf("%s is not supported on lock keys (%s), because it would also release other clients' locks: use DELEX key IFEQ token, or set allow_del",
			strings.ToUpper(c.Name), c.pattern.Name))
	}
	return c.e.Force(c.request(nil, 0), c.answer(func(r Result) []byte { return intReply(int64(r.Count)) }))
}

// delex executes DELEX key IFEQ token, as in Redis.
func (c *command) delex() (cancel func()) {
	switch {
	case len(c.Args) == 4 && bytes.EqualFold(c.Args[2], []byte("ifeq")):
		return c.compareAndDelete(c.Args[3])
	case len(c.Args) == 2 || len(c.Args) == 4:
		return c.refuse("DELEX without IFEQ")
	}
	return c.fail(misfit.AsInRedis(resp.TextWrongArity(c.Name)))
}

// delifeq executes DELIFEQ key token, as in Valkey. RINGMAIN.UNLOCK does the same.
func (c *command) delifeq() (cancel func()) { return c.compareAndDelete(c.Args[2]) }

// compareAndDelete releases a lock if it has the given token.
func (c *command) compareAndDelete(token []byte) (cancel func()) {
	if err := tokenError(token); err != nil {
		return c.fail(err)
	}
	return c.e.Release(c.request(token, 0), c.answer(func(r Result) []byte { return intReply(int64(r.Count)) }))
}

// milliseconds parses an option with a number of milliseconds, such as PX 1000. Args[i] must be the name of the
// option, and the next argument must be the number.
func (c *command) milliseconds(i int, option string) (d time.Duration, err *misfit.Error) {
	if !bytes.EqualFold(c.Args[i], []byte(option)) {
		return 0, misfit.AsInRedis(resp.TextSyntax)
	}
	n, ok := parseNumber(c.Args[i+1])
	if !ok {
		return 0, misfit.AsInRedis(resp.TextNotInteger)
	}
	if d, ok = multiply(n, time.Millisecond); !ok {
		return 0, invalidExpiry(c.Name)
	}
	return d, nil
}

func invalidExpiry(command string) *misfit.Error {
	return misfit.AsInRedis("ERR invalid expire time in '" + command + "' command")
}

// lock executes RINGMAIN.LOCK key token PX ms [WAIT ms].
func (c *command) lock() (cancel func()) {
	ttl, err := c.milliseconds(3, "px")
	wait := time.Duration(0)
	switch {
	case err != nil:
	case len(c.Args) == 6:
		err = misfit.AsInRedis(resp.TextSyntax)
	case len(c.Args) == 7 && string(c.Args[6]) != "0":
		wait, err = c.milliseconds(5, "wait")
	}
	if err == nil {
		err = c.invalid(c.Args[2], ttl)
	}
	if err != nil {
		return c.fail(err)
	}
	return c.e.AcquireWaiting(c.request(c.Args[2], ttl), wait, c.answer(func(r Result) []byte {
		if r.Verdict == Yes {
			return intsReply(1, r.Fence, r.Validity.Milliseconds())
		}
		return intsReply(0, 0, r.Left.Milliseconds())
	}))
}

// extend executes RINGMAIN.EXTEND key token PX ms.
func (c *command) extend() (cancel func()) {
	ttl, err := c.milliseconds(3, "px")
	if err == nil {
		err = c.invalid(c.Args[2], ttl)
	}
	if err != nil {
		return c.fail(err)
	}
	return c.e.Extend(c.request(c.Args[2], ttl), c.answer(func(r Result) []byte { return boolReply(r.Verdict == Yes) }))
}

// fence executes RINGMAIN.FENCE key token.
func (c *command) fence() (cancel func()) {
	if err := tokenError(c.Args[2]); err != nil {
		return c.fail(err)
	}
	return c.e.Fence(c.request(c.Args[2], 0), c.answer(func(r Result) []byte {
		if r.Verdict == Yes {
			return intReply(r.Fence)
		}
		return resp.AppendNull(nil, c.Protocol)
	}))
}

// MayGrant reports whether a command can give a lock to a client that does not hold it yet.
func MayGrant(request voting.Command) bool {
	switch request.Name {
	case "setnx", "ringmain.lock":
		return true
	case "set":
		o, _ := parseSet(request.Args[min(3, len(request.Args)):])
		return !o.xx && o.ifeq == nil
	case "eval", "evalsha":
		entry, _ := (&command{Command: request, pattern: &Pattern{}}).recognise()
		return entry != nil && entry.Class != scripts.Query && entry.Class != scripts.Release && entry.Class != scripts.Extend
	}
	return false
}

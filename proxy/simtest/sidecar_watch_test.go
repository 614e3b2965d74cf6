package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/sidecarcheck"
	"ringmain/resp"
)

// This file watches the cache of the sidecars from outside: what its servers get, and how its clients are served.

var (
	errDisconnected = errors.New("a client of the cache is disconnected")
	errEndlessWait  = errors.New("a command waits far beyond the limit")
)

// sidecarPath is something that a long run must reach to prove anything about it.
type sidecarPath int

const (
	permitsGivenBack sidecarPath = iota
	permitsExpired
	newCoordinator
	waitSucceeded
	waitFailed
	writeForgotten
	writeUncertain
	readRepeated
	rosterEvicted
	serverFull
	sidecarAmbushed
	clientGaveUp
	restHeldUp
	slowScript
	keyCopiedHome
	// The storm need not reach these.
	lateRestore
	dirtyRefuge
	refugeRestarted
	expiryInCopy
	deathInReturn
	stallAtLimit
	sidecarPathCount
)

var sidecarPathNames = [sidecarPathCount]string{"changes with all permits given back", "changes that waited for permits to expire",
	"new coordinators", "commands that succeeded after a wait", "commands that failed after a wait",
	"forgotten writes", "other writes that stayed UNCERTAIN", "repeated reads", "evicted rosters", "commands refused by a full server",
	"sidecars struck during a change", "commands that their clients gave up", "abandoned pipelines that a failing server had held up", "slow scripts",
	"keys copied home", "late RESTOREs", "outages with a dirty refuge", "refuges that restarted in a return", "keys that expired during the copy",
	"coordinators that died in a return", "stalls around the limit"}

// sidecarPaths counts how often each was reached.
type sidecarPaths [sidecarPathCount]int

func (r *sidecarRun) paths() sidecarPaths {
	all, counts := r.reached, r.audit.Counts()
	all[writeForgotten], all[writeUncertain], all[readRepeated] = counts.Forgotten, counts.Uncertain, counts.Repeated
	return all
}

// namesApplicationKey reports whether a command begins with such a key.
func namesApplicationKey(args [][]byte) bool {
	return len(args) > 1 && bytes.HasPrefix(args[1], []byte("{"))
}

// isOwnConnection reports whether a text has the name of a connection on which Ringmain deletes or copies keys by itself.
func isOwnConnection(text string) bool {
	return strings.Contains(text, peers.ControlPrefix) || strings.Contains(text, peers.CopierSuffix)
}

// watchServer follows the notices and the clients' commands that a server of the cache executes.
func (r *sidecarRun) watchServer(host *server) {
	trace := host.OnExecute
	host.OnExecute = func(id int64, args [][]byte) {
		if trace != nil {
			trace(id, args)
		}
		if len(args) > 2 && string(args[0]) == "SET" && string(args[1]) == state.NoticeKey {
			r.noticed(string(args[2]))
		}
		sender, name := host.Sender(id)
		if strings.Contains(name, peers.ControlPrefix) {
			r.watchReturn(sender, host, args)
		}
		if namesApplicationKey(args) && !isOwnConnection(name) {
			words := make([]string, len(args))
			for i, arg := range args {
				words[i] = string(arg)
			}
			r.audit.Executed(words)
		}
	}
}

// noticed is called when a server is about to store a notice.
func (r *sidecarRun) noticed(notice string) {
	if head, ok := state.HeadOf(notice); !ok || r.plan != nil && head.Epoch <= r.plan.Epoch {
		return
	}
	before := r.plan
	_, text, _ := state.SplitNotice(notice)
	plan, err := state.DecodePlan(text)
	if err != nil {
		r.abort(err)
		return
	}
	if r.plan = plan; before == nil {
		before = plan
	}
	const permit = time.Second
	switch {
	case plan.Term != before.Term:
		r.reached[newCoordinator]++
	case plan.Change != nil || !movesKeys(before, plan):
	case r.w.Now()-r.changed < permit:
		r.reached[permitsGivenBack]++
	default:
		r.reached[permitsExpired]++
	}
	if plan.Change != nil && before.Change == nil {
		r.changed = r.w.Now()
	}
	if r.planned != nil {
		r.planned(plan)
	}
}

// movesKeys reports whether a plan completes an announcement, and gives the keys of a server another place.
func movesKeys(announcement, next *state.Plan) bool {
	isAlike := func(a, b state.Planned) bool { return a.Rerouted == b.Rerouted }
	return announcement.Change != nil &&
		!(slices.EqualFunc(announcement.Servers, next.Servers, isAlike) && slices.Equal(announcement.Vacated, next.Vacated))
}

// watchSending is the tap of the sidecars' cores. It sees a write that is sent twice even if no server executes it.
func (r *sidecarRun) watchSending(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
	if !slices.ContainsFunc(r.cache, func(host *server) bool { return host.Address() == address }) {
		return h
	}
	w := &sendingWatch{audit: r.audit}
	w.rewriter = rewriter{Handler: h, change: w.see}
	return w
}

// sendingWatch tells the audit what a core writes to one connection.
type sendingWatch struct {
	rewriter
	audit *sidecarcheck.Audit
	isOwn bool
	rest  []byte // the beginning of a command
	// parsed counts the bytes of whole commands. ends has its value after each command in sent.
	parsed int
	ends   []int
	sent   [][]string
}

func (w *sendingWatch) see(b []byte) []byte {
	for w.rest = append(w.rest, b...); ; {
		n, _ := element(w.rest)
		if n == 0 {
			return b
		}
		text := w.rest[:n]
		w.rest, w.parsed = w.rest[n:], w.parsed+n
		w.isOwn = w.isOwn || bytes.Contains(text, []byte("SETNAME")) && isOwnConnection(string(text))
		if !w.isOwn && bytes.Contains(text, []byte("\r\n{")) {
			command := stringsIn(history.Parse(text))
			w.ends, w.sent = append(w.ends, w.parsed), append(w.sent, command)
			w.audit.Sent(command)
		}
	}
}

// Closed takes back the commands whose ends the kernel has never got.
func (w *sendingWatch) Closed(err error) {
	accepted := w.parsed + len(w.rest) - w.Buffered()
	for i, end := range w.ends {
		if end > accepted {
			w.audit.Unsent(w.sent[i])
		}
	}
	w.Handler.Closed(err)
}

// cacheService is the worst that the clients of the cache have seen, apart from waits for a frozen sidecar.
type cacheService struct {
	since    time.Duration // earlier commands do not count
	failures int
	failure  string // the first
	longest  time.Duration
	slowest  string
}

// useCache is connect for a client that only uses the cache. It checks how the client is served.
func (r *sidecarRun) useCache(p *sidecar, database int, logic sidecarcheck.Client, think func() time.Duration) *client {
	c := r.connect(p, logic, think)
	c.greeting = selecting(database)
	next, done := c.next, c.done
	var sent, turn time.Duration // of the pipeline, and of its oldest command without a reply
	c.next = func() []string {
		sent, turn = r.w.Now(), r.w.Now()
		return next()
	}
	c.done = func(args []string, reply []byte) {
		done(args, reply)
		if c.gaveUp {
			r.reached[clientGaveUp]++
		} else if !p.gone {
			r.served(p, args, reply, sent, turn)
		}
		turn = r.w.Now()
	}
	return c
}

// served checks a reply. turn is when the client got the one before it in the pipeline, or else sent.
func (r *sidecarRun) served(p *sidecar, args []string, reply []byte, sent, turn time.Duration) {
	now, failed := r.w.Now(), resp.IsError(reply)
	describe := func() string {
		return fmt.Sprintf("%s answers %.80q from %v after %v with %.200q", p.host, args, sent, now-sent, reply)
	}
	switch {
	case reply == nil:
		r.abort(fmt.Errorf("%w: %s", errDisconnected, describe()))
	case now-max(turn, p.frozenUntil) > r.longestWait():
		r.abort(fmt.Errorf("%w: %s", errEndlessWait, describe()))
	case bytes.HasPrefix(reply, []byte("-OOM")):
		r.reached[serverFull]++
	}
	if p.frozenUntil > 0 && sent < p.frozenUntil+100*time.Millisecond && !failed { // the freeze explains a wait, but no error
		return
	}
	const noticeable = 1500 * time.Millisecond // longer than a permit or a request
	if now-turn > noticeable && failed {
		r.reached[waitFailed]++
	} else if now-turn > noticeable {
		r.reached[waitSucceeded]++
	}
	s := &r.service
	if sent < s.since {
		return
	}
	if failed {
		if s.failures++; s.failures == 1 {
			s.failure = describe()
		}
	}
	if now-sent > s.longest {
		s.longest, s.slowest = now-sent, describe()
	}
}

// review lets a sidecar read all keys of the cache, and does not wait for that. Call it when a server has returned.
func (r *sidecarRun) review() {
	list := r.serving()
	if len(list) == 0 {
		return
	}
	for database := range sidecarDatabases {
		r.useCache(list[r.w.Rand().IntN(len(list))], database, r.audit.NewReview(database), r.upTo(time.Millisecond))
	}
}

package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// This file has clients that give a pipeline up while a server fails, and then use its keys again through the same sidecar.

var (
	errLaterReplaced = errors.New("an abandoned write has replaced a later one")
	errNotForgotten  = errors.New("a key has the value from before an abandoned write")
)

// converse returns a client that sends commands one after the other, on a random loop of a sidecar. done gets nil for a lost reply.
func (r *sidecarRun) converse(p *sidecar, commands [][]string, done func(args []string, reply []byte)) *client {
	c := &client{s: &r.scene, address: p.address(r.w.Rand().IntN(len(p.loops))), think: r.upTo(time.Millisecond), done: done}
	c.next = func() (args []string) {
		if len(commands) > 0 {
			args, commands = commands[0], commands[1:]
		}
		return args
	}
	p.clients = append(p.clients, c)
	return c
}

// leaver has keys of its own. Their values are "old" at first, "abandoned" in its pipeline, and "later" afterwards.
type leaver struct {
	r    *sidecarRun
	p    *sidecar
	host *server // is going to fail
	// first is on host. The rest of the pipeline replaces one key that is then written again, and one that is only read, and deletes one.
	first, rewritten, replaced, deleted string

	isPrepared bool
	sent       time.Duration   // when the pipeline was
	unread     int             // how many bytes of further commands end the pipeline
	hasLater   map[string]bool // the later write of a key is acknowledged
	isChecked  bool            // a failing server has held the pipeline up, and the close could be seen
	overwrites bool            // an abandoned write has replaced a later one, whether or not that is checked
}

// prepareLeavers returns some clients for the next fault of a server, and writes their first values.
func (r *sidecarRun) prepareLeavers(host *server) (list []*leaver) {
	if slices.Contains(r.cache, host) && len(r.serving()) > 0 {
		for range 2 {
			list = append(list, r.newLeaver(pickOne(r, r.serving()), host))
		}
	}
	return list
}

func (r *sidecarRun) newLeaver(p *sidecar, host *server) *leaver {
	r.episodes++
	key := func(name, tag string) string { return fmt.Sprint("leaver", r.episodes, ":", name, tag) }
	l := &leaver{r: r, p: p, host: host, hasLater: map[string]bool{}, first: key("first", r.tagOf(host)),
		rewritten: key("rewritten", pickOne(r, sidecarTags())), replaced: key("replaced", pickOne(r, sidecarTags())), deleted: key("deleted", pickOne(r, sidecarTags()))}
	write := []string{"MSET", l.first, "old", l.rewritten, "old", l.replaced, "old", l.deleted, "old"}
	r.converse(p, [][]string{write}, func(_ []string, reply []byte) { l.isPrepared = string(reply) == "+OK\r\n" }).start()
	return l
}

// rest returns the commands behind the first. They begin with something that waits for its reply.
func (l *leaver) rest() (rest [][]string) {
	switch l.r.w.Rand().IntN(4) {
	case 0: // they fill the window
		rest = slices.Repeat([][]string{{"EXISTS", l.first}}, 40)
	case 1:
		rest = [][]string{{"RINGMAIN.UNLOCK", "lock:leaver", "token"}}
	default:
		rest = [][]string{{"SELECT", "1"}, {"SELECT", "0"}}
	}
	rest = append(rest, []string{"SET", l.rewritten, "abandoned"}, []string{"DEL", l.deleted})
	if replace := []string{"SET", l.replaced, "abandoned", "EX", "600"}; l.r.w.Rand().IntN(3) == 0 {
		rest = append(rest, []string{"MULTI"}, replace, []string{"EXEC"})
	} else {
		rest = append(rest, replace)
	}
	filler := []string{"EXISTS", l.first}
	return append(rest, slices.Repeat([][]string{filler}, l.unread/len(resp.AppendCommand(nil, filler...)))...)
}

// failsInPlace reports whether the server has been failing since a time, and nothing but that can keep its keys' commands waiting.
func (l *leaver) failsInPlace(since time.Duration) bool {
	r, p := l.r, l.p
	began, fails := r.failed[l.host]
	if !fails || began > since || p.gone || p.wasTroubledAt(since) || r.plan == nil || r.plan.Held() >= 0 || r.plansADrain() {
		return false
	}
	return !p.pools.Status("main", slices.Index(r.cache, l.host)).Rerouted
}

// leave sends the pipeline, and closes the connection unless the replies come soon.
func (l *leaver) leave() {
	r := l.r
	if !l.isPrepared || l.p.gone {
		return
	}
	var c *client
	replies := 0
	c = r.converse(l.p, [][]string{{"SET", l.first, "abandoned"}}, func([]string, []byte) {
		if replies++; replies > 1 || !c.gaveUp {
			return
		}
		if l.isChecked = l.isChecked && l.failsInPlace(l.sent); l.isChecked {
			r.reached[restHeldUp]++
		}
		const closeArrives = 30 * time.Millisecond
		r.chaos.After(closeArrives, l.comeBack)
	})
	c.behind = func() [][]string {
		l.sent = r.w.Now()
		l.isChecked = l.unread == 0 && l.failsInPlace(l.sent)
		return l.rest()
	}
	c.patience = func() time.Duration {
		return r.between(2*session.HoldUp, pickOne(r, []time.Duration{300 * time.Millisecond, time.Second}))
	}
	c.start()
}

// comeBack reads and writes the keys at once, each on a connection of its own. It reads them again while the fault goes on, and after it.
func (l *leaver) comeBack() {
	r := l.r
	if l.p.gone {
		return
	}
	l.isChecked = l.isChecked && !l.p.wasTroubledAt(l.sent)
	for _, args := range [][]string{{"SET", l.first, "later"}, {"SET", l.rewritten, "later"}, {"GET", l.replaced}, {"GET", l.deleted}} {
		r.converse(l.p, [][]string{args}, l.check).start()
	}
	for _, pause := range []time.Duration{r.between(time.Second, 3*time.Second), r.between(3*time.Second, 9*time.Second)} {
		r.chaos.After(pause, l.read)
	}
}

func (l *leaver) read() {
	if l.p.gone {
		return
	}
	for _, key := range []string{l.first, l.rewritten, l.replaced, l.deleted} {
		isAfterLater := l.hasLater[key]
		l.r.converse(l.p, [][]string{{"GET", key}}, func(args []string, reply []byte) {
			if l.check(args, reply); !isAfterLater || reply == nil || history.Parse(reply) != "abandoned" {
				return
			}
			if l.overwrites = true; l.isChecked {
				l.r.abort(fmt.Errorf("%w: %s through %s", errLaterReplaced, key, l.p.host))
			}
		}).start()
	}
}

func (l *leaver) check(args []string, reply []byte) {
	switch {
	case reply == nil:
	case history.Parse(reply) == "OK":
		l.hasLater[args[1]] = true
	case args[1] == l.first && l.r.fullUntil[l.host] > l.sent: // the server may have answered that write with OOM
	case history.Parse(reply) == "old" && l.isChecked:
		l.r.abort(fmt.Errorf("%w: %s through %s", errNotForgotten, args[1], l.p.host))
	}
}

// leavesAHangingServer lets clients leave a server that hangs for a time. unread is as in leaver.
func (r *sidecarRun) leavesAHangingServer(lasts time.Duration, unread int) (list []*leaver) {
	r.startFleet(3)
	r.awaitCache()
	host := pickOne(r, r.cache)
	for range 8 {
		list = append(list, r.newLeaver(pickOne(r, r.serving()), host))
	}
	r.director.sleep(200 * time.Millisecond)
	end := r.hang(host)
	for _, l := range list {
		l.unread = unread
		l.leave()
	}
	r.director.sleep(lasts)
	end()
	r.director.sleep(10 * time.Second)
	return list
}

func leaverScene(lasts time.Duration) func(uint64, io.Writer) error {
	return withScripts(func(r *sidecarRun) {
		if r.leavesAHangingServer(lasts, 0); r.reached[restHeldUp] == 0 {
			r.abort(errors.New("no pipeline is held up, so the scene proves nothing"))
		}
	})
}

// A stall ends without a reroute.
const briefStall, hangWithReroute = 1200 * time.Millisecond, 5 * time.Second

func TestAbandonedPipelineLeavesNoOldValueAndReplacesNoLaterOne(t *testing.T) {
	t.Run("in a stall", func(t *testing.T) { explore(t, tier.Seeds(3, 100), leaverScene(briefStall)) })
	t.Run("in a hang", func(t *testing.T) { explore(t, tier.Seeds(3, 100), leaverScene(hangWithReroute)) })
}

// docs/guarantees.md names this exception.
func TestCloseBehindMuchUnreadInputIsNotSeen(t *testing.T) {
	explore(t, tier.Seeds(1, 20), withScripts(func(r *sidecarRun) {
		r.w.SocketBuffer(4 << 10)
		list := r.leavesAHangingServer(briefStall, 16<<10)
		if !slices.ContainsFunc(list, func(l *leaver) bool { return l.overwrites }) {
			r.abort(errors.New("no abandoned write replaces a later one, so the guarantees need no exception"))
		}
	}))
}

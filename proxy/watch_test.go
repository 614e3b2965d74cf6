package proxy

import (
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/proxy/multi"
	"ringmain/proxy/servers"
)

const replyWatchLost = "-" + multi.ErrWatchLost + "\r\n"

func TestLostWatchAbortsEXECInAPoolThatWaits(t *testing.T) {
	for name, lose := range map[string]func(f *poolScene){
		"before the reply to WATCH": func(f *poolScene) { f.loop.dialled[1].Closed(io.EOF) },
		"after it": func(f *poolScene) {
			f.newestSends("+OK\r\n")
			f.loop.dialled[1].Closed(io.EOF)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newWaitingScene(t, 1)
			f.sendsWatch("k")
			lose(f)
			f.retries()
			f.sends("MULTI\r\nSET k v\r\nEXEC\r\nPING\r\n")
			f.gets("+OK\r\n+OK\r\n+QUEUED\r\n" + replyWatchLost + "+PONG\r\n")
			f.expectsClosed(false)
		})
	}
}

// sendsWatch sends WATCH in a pool that waits, whose handshake ends with PING. The server has yet to reply.
func (f *poolScene) sendsWatch(key string) {
	f.sends("WATCH " + key + "\r\n")
	f.acceptDedicated()
	f.newestSends("+PONG\r\n")
}

func TestWatchedEXECThatFailsWithoutEffectKeepsItsClientConnected(t *testing.T) {
	f := newWaitingScene(t, 1)
	f.sendsWatch("k")
	f.newestSends("+OK\r\n")
	f.sends("MULTI\r\nGET k\r\nEXEC\r\n")
	f.loop.dialled[1].Closed(io.EOF)
	f.retries()
	f.gets("+OK\r\n+OK\r\n+QUEUED\r\n" + replyWatchLost)
	f.expectsClosed(false)
}

func TestWatchOutlastsANewListOnlyIfAllKeysOfItsTransactionStay(t *testing.T) {
	for _, c := range []struct{ watched, written string }{{"stays", "stays"}, {"stays moves", "stays"}, {"stays", "moves"}} {
		r := newServerListScene(t)
		keys := strings.NewReplacer("stays", r.keyThatMoves('a', 'a', "abc"), "moves", r.keyThatMoves('a', 'c', "abc"))
		set := keys.Replace("SET " + c.written + " v")
		r.forwards(placeOf('a'), keys.Replace("WATCH "+c.watched), "+OK\r\n")
		r.sends("MULTI\r\n" + set + "\r\n")
		r.gets("+OK\r\n+QUEUED\r\n")
		r.holds()
		r.setsServers("abc-")
		r.sends("EXEC\r\n")
		if c.watched == c.written {
			r.expects(placeOf('a'), "MULTI", set, "EXEC")
		} else {
			r.gets("*-1\r\n")
			r.expectsNothing()
		}
	}
}

func TestBusyKeyHoldsATransactionAtItsWATCHAndNotAtItsEXEC(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.forwards(r.placeOf("k"), "WATCH k", "+OK\r\n")
	r.core.Servers.HoldBusy(0, &servers.Busy{Commands: func(string) bool { return true }}, time.Minute)
	r.sends("MULTI\r\nSET k v\r\nEXEC\r\n")
	r.expects(r.placeOf("k"), "MULTI", "SET k v", "EXEC").replies("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")
	left := r.sends("WATCH k\r\n")
	r.expectsNothing()
	r.core.Servers.HoldBusy(0, nil, 0)
	r.resumes(left)
	r.expects(r.placeOf("k"), "WATCH k")
}

func TestGraceLastsUntilEXECOrItsLimit(t *testing.T) {
	for _, finishes := range []bool{true, false} {
		r := newRerouteScene(t, 2)
		p, over := r.placeOf("k"), false
		r.forwards(p, "WATCH k", "+OK\r\n")
		r.core.Servers.BeginGrace(&servers.Grace{Servers: []int32{p.Server}}, func() { over = true })
		r.forwards(p, "WATCH k", "+OK\r\n")
		r.forwards(p, "GET k", "$-1\r\n")
		if r.retries(); over {
			t.Fatal("the change does not wait")
		}
		if finishes {
			r.sends("MULTI\r\nGET k\r\nEXEC\r\n")
		} else {
			r.loop.now = r.loop.now.Add(servers.MaxGrace)
		}
		if r.retries(); !over {
			t.Errorf("the change still waits; the transaction has finished: %v", finishes)
		}
	}
}

func TestNewWatchWaitsUntilAGraceEndsOrIsAbandoned(t *testing.T) {
	for _, ends := range []bool{true, false} {
		r := newRerouteScene(t, 2)
		grace := &servers.Grace{Servers: []int32{0, 1}}
		r.core.Servers.BeginGrace(grace, func() {})
		left := r.sends("WATCH k\r\n")
		r.expectsNothing()
		if ends {
			r.core.Servers.EndGrace(grace)
		} else {
			r.loop.now = r.loop.now.Add(3 * time.Second)
			r.loop.runTimers()
		}
		r.resumes(left)
		r.expects(r.placeOf("k"), "WATCH k")
	}
}

package proxy

import (
	"io"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/proxy/session"
	"ringmain/resp"
)

const replyMaxClients = "-" + resp.TextMaxClients + "\r\n"

// refusing returns a server that answers a new connection with reply, and closes it.
func refusing(reply string) func(ioloop.Handler) {
	return func(h ioloop.Handler) {
		h.Opened(&fakeConn{}, nil)
		h.Data([]byte(reply))
		h.Closed(io.EOF)
	}
}

// refusesFor lets time pass, and calls refuse for each connection but the shared one.
func (f *poolScene) refusesFor(d time.Duration, refuse func(ioloop.Handler)) {
	for range d / session.MaxPause {
		f.retries()
		for _, h := range f.loop.dialled[1:] {
			refuse(h)
		}
		f.loop.dialled = f.loop.dialled[:1]
	}
}

func TestBlockedClientLearnsThatItsServerRefusesConnections(t *testing.T) {
	for name, c := range map[string]struct{ refusal, want string }{
		"maxclients": {replyMaxClients, replyMaxClients},
		"password":   {"-NOAUTH Authentication required.\r\n", ""},
		"no reason":  {"", ""},
	} {
		for _, request := range []string{"BRPOP k 0.1", "BZPOPMIN k 0", "XREADGROUP GROUP g c BLOCK 100 STREAMS k >", "XREAD BLOCK 100 STREAMS k 0"} {
			t.Run(name+"/"+request, func(t *testing.T) {
				for _, f := range []*poolScene{newPoolScene(t, 1), newWaitingScene(t, 1)} {
					f.sends(request + "\r\n")
					f.refusesFor(2*time.Second, refusing(c.refusal))
					f.gets(c.want)
					f.expectsClosed(c.want == "")
				}
			})
		}
	}
}

func TestPopDoesNotTimeOutAtAnUnusableServerThatCountsAsUp(t *testing.T) {
	for name, refuse := range map[string]func(ioloop.Handler){
		"unreachable": func(h ioloop.Handler) { h.Opened(nil, ioloop.ErrDialTimeout) },
		"loading":     refusing(replyLoading),
		"busy":        refusing("-BUSY Redis is busy running a script.\r\n"),
	} {
		t.Run(name, func(t *testing.T) {
			f := newPoolScene(t, 1)
			patient := f.newClient(2)
			f.sends("BLPOP k 0.1\r\n")
			patient.sends("BLPOP k 0\r\n")
			f.refusesFor(2*time.Second, refuse)
			f.gets("")
			f.expectsClosed(true)
			patient.gets("")
			patient.expectsClosed(false)
		})
	}
}

func TestPopAsksItsServerAfterAHoldAndABriefRefusal(t *testing.T) {
	f := newPoolScene(t, 1)
	f.core.Servers.Server(0).Hold()
	f.sends("BLPOP k 0.1\r\n")
	f.refusesFor(3*time.Second, nil)
	f.core.Servers.Server(0).Release()
	f.refusesFor(500*time.Millisecond, refusing(replyMaxClients))
	f.retries()
	if f.gets(""); t.Failed() {
		return
	}
	f.acceptDedicated()
	const job = "*2\r\n$1\r\nk\r\n$3\r\njob\r\n"
	f.newestSends(job)
	f.gets(job)
}

func TestPopThatHasWaitedLearnsThatNoConnectionIsFree(t *testing.T) {
	f := newPoolScene(t, 1)
	f.core.Backends[0].Dedicated = 0
	f.core.Servers.Server(0).Hold()
	f.sends("BLPOP k 0.5\r\n")
	f.core.Servers.Server(0).Release()
	f.refusesFor(2*time.Second, nil)
	f.gets("-" + backend.TextNoneFree + "\r\n")
}

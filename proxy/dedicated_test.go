package proxy

import (
	"testing"
	"time"

	"ringmain/internal/backend"
)

// expectsDedicated checks how many dedicated connections to a server are in use, and how many are
// open.
func (f *poolScene) expectsDedicated(server, inUse, open int) {
	f.Helper()
	if used, all := f.core.Servers.Servers()[server].DedicatedCount(); used != inUse || all != open {
		f.Errorf("%d of %d dedicated connections are in use, want %d of %d", used, all, inUse, open)
	}
}

func TestWaitForDedicatedConnectionsTimesOut(t *testing.T) {
	f := newPoolScene(t, 2)
	for i := range 8 { // the limit of dedicated connections
		n := f.newClient(int64(100 + i))
		n.sends("BLPOP " + f.keyOf(1, "k") + " 0\r\n")
	}
	f.expectsDedicated(1, 8, 8)
	const wait = "WAIT 1 0\r\n"
	for range 2 {
		if left := f.sends(wait); left == "" {
			t.Fatal("it does not wait")
		}
		f.loop.now = f.loop.now.Add(500 * time.Millisecond)
		f.core.Servers.Server(1).Wait(f.s) // Writable is called although no connection is free
		f.s.Writable()
	}
	f.sends(wait)
	f.gets("-" + backend.TextNoneFree + "\r\n")
	f.expectsDedicated(0, 0, 0)
}

func TestClosedSessionNoLongerWaitsForDedicatedConnection(t *testing.T) {
	f := newPoolScene(t, 1)
	for i := range 8 {
		f.newClient(int64(100 + i)).sends("BLPOP k 0\r\n")
	}
	f.sends("BLPOP k 0\r\n")
	f.s.Closed(nil)
	f.client.resumed = false
	f.s.AwaitWritable() // a call of Writable would reset it
	waits := field(f.s, "waits").Uint()
	f.acceptDedicated()
	f.newestSends("*-1\r\n") // a dedicated connection becomes free
	if field(f.s, "waits").Uint() != waits {
		t.Error("the session still waits for a connection")
	}
}

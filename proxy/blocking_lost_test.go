package proxy

import (
	"io"
	"strings"
	"testing"

	"ringmain/internal/backend"
)

// repeatsAfterLoss sends a request to a primary whose replica confirms nothing, and breaks the connection once these bytes have
// arrived. It reports whether the request goes on. Otherwise, the client must be disconnected without a reply.
func repeatsAfterLoss(t *testing.T, request, arrived string) bool {
	t.Helper()
	f := newPoolScene(t, 1)
	server := f.core.Servers.Server(0)
	server.Replicate(&backend.Replication{Term: 1, Primary: "x", Awaited: []backend.Replica{{Address: "replica", RunID: "y"}}})
	f.sends(request + "\r\n")
	f.acceptDedicated().takeOutput()
	f.newestSends(arrived)
	f.loop.dialled[len(f.loop.dialled)-1].Closed(io.EOF)
	f.answers(0, ":1\r\n") // to the CLIENT KILL of the fence
	f.retries()
	f.retries()
	inUse, _ := server.DedicatedCount()
	f.gets("")
	f.expectsClosed(inUse == 0)
	return inUse > 0
}

func TestPopIsOnlyRepeatedWithProofThatItTookNothing(t *testing.T) {
	for _, request := range []string{
		"BLPOP k 0", "BRPOP k 0", "BLMOVE k to LEFT LEFT 0", "BRPOPLPUSH k to 0", "BLMPOP 0 1 k LEFT",
		"BZPOPMIN k 0", "BZPOPMAX k 0", "BZMPOP 0 1 k MIN", "XREADGROUP GROUP g c BLOCK 0 STREAMS k >",
	} {
		t.Run(strings.Fields(request)[0], func(t *testing.T) {
			for arrived, want := range map[string]bool{
				"": false, "*": false, "*2\r\n$1\r\nk\r\n$2\r\n-1\r\n": false,
				"*-1\r\n": true, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n": true,
			} {
				if got := repeatsAfterLoss(t, request, arrived); got != want {
					t.Errorf("after %q, the pop is repeated: %v", arrived, got)
				}
			}
		})
	}
}

func TestXREADIsRepeatedWhenItsReplyIsLost(t *testing.T) {
	if !repeatsAfterLoss(t, "XREAD BLOCK 0 STREAMS k 0", "") {
		t.Error("it is not repeated")
	}
}

package proxy

import (
	"io"
	"slices"
	"testing"

	"ringmain/proxy/session"
)

// releases checks which numbers the loop releases now.
func (f *poolScene) releases(want ...int32) {
	f.Helper()
	if got := f.core.ReleaseNumbers(); !slices.Equal(got, want) {
		f.Errorf("the loop releases the numbers %v, want %v", got, want)
	}
}

func TestTransactionKeepsTheNumberOfItsServer(t *testing.T) {
	f, _ := newRoutedScene(t)
	f.sends("MULTI\r\nSET a 1\r\n")
	f.replaceMain("x")
	f.releases()
	f.sends("DISCARD\r\n")
	f.releases(0)
	f.releases()
}

func TestOnlyEarlierCommandsKeepNumbers(t *testing.T) {
	f, _ := newRoutedScene(t)
	f.sends("GET p1\r\n")
	f.replaceMain("x")
	f.sends("GET p2\r\n")
	f.releases()
	f.answers(1, "$-1\r\n")
	f.releases(0)
}

func TestClientThatBlocksInAnotherPoolKeepsNoNumbers(t *testing.T) {
	f, _ := newRoutedScene(t)
	f.sends("BLPOP p1 0\r\n")
	f.replaceMain("x")
	f.releases(0)
}

func TestRedirectedBlockingCommandKeepsTheNumberOfItsNode(t *testing.T) {
	f := newClusterScene(t)
	f.sends("BLPOP k 0\r\n")
	f.acceptDedicated()
	f.newestSends(moved("k"))
	f.core.retireNumbers([]int32{0})
	f.releases()
	f.loop.now = f.loop.now.Add(session.MinPause)
	f.loop.runTimers()
	f.acceptDedicated()
	f.releases() // the next redirect would use the number again
	f.newestSends("*-1\r\n")
	f.releases(0)
}

func TestPendingKillOutlivesTheNumberOfItsServer(t *testing.T) {
	f, _ := newRoutedScene(t)
	f.sends("SET a 1\r\n")
	f.runIteration()
	f.loop.dialled[0].Closed(io.EOF)
	kills := f.core.Servers.PendingKills()
	if len(kills) == 0 {
		t.Fatal("there is no pending kill")
	}
	f.replaceMain("x")
	before := f.core.Servers.PendingKills()
	f.replaceMainAt(0, []int32{3}, "y")
	if after := f.core.Servers.PendingKills(); len(after) != len(before) {
		t.Errorf("the pending kills were %v, and are %v", before, after)
	}
	if servers := f.core.Servers.Servers(); len(servers) != 4 || servers[0].Name() != "y" || f.core.Backends[0].Name != "y" || f.core.Backends[1].Name != "p" {
		t.Errorf("there are %d servers, and the first one is %s", len(servers), servers[0].Name())
	}
}

// WAIT must notice if the process that has got a write is gone, even if an earlier write went to a server with the same number.
func TestWriteIsRecordedAgainWhenItsNumberHasAnotherServer(t *testing.T) {
	f, _ := newRoutedScene(t)
	f.sends("SET a 1\r\n")
	f.answers(0, "+OK\r\n")
	f.replaceMain("x")
	f.releases(0)
	f.replaceMainAt(0, []int32{3}, "y")
	if f.s.Writes().Recorded(0) {
		t.Error("a write to the new server would not be recorded")
	}
}

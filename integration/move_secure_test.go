package integration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// awaitNote waits until the note of the move has a text.
func (p *managedPool) awaitNote(text string) {
	p.t.Helper()
	p.awaitMove("the note has "+text, func(s *move.Status) bool { return strings.Contains(s.Note, text) })
}

func TestLeftoversStayUntilASnapshotSucceeds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, rule := range []string{"+config", "-config"} {
		s := []*redistest.Server{redistest.Start(t), redistest.Start(t, "save", "3600 1")}
		obstacle := filepath.Join(s[1].Dir(), "dump.rdb")
		succeed(t, os.Mkdir(obstacle, 0o700))
		execute(t, s[1], "ACL", "SETUSER", "default", rule)
		p := startSole(t, durablePool, nodesAt(s[0]))
		storePlain(t, p.Addr())
		p.write(nodesAt(s[1]))
		p.hangUp()
		p.awaitNote("a snapshot that succeeds")
		if n := len(keysOnServers(t, s[:1], 0)); n != plainKeys {
			t.Fatalf("the former server has %d keys", n)
		}
		succeed(t, os.Remove(obstacle))
		p.prints("done", "move", "main", "--wait")
		expectNoKeys(t, s[0])
		s[1].Kill()
		succeed(t, s[1].Restart())
		p.awaitServing()
		expectPlain(t, p.Addr(), s[1])
	}
}

func TestWithoutBGSAVELeftoversStayUntilTheServerSavesByItself(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := []*redistest.Server{redistest.Start(t), redistest.Start(t, "save", "3600 1")}
	execute(t, s[1], "ACL", "SETUSER", "default", "-bgsave")
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.write(nodesAt(s[1]))
	p.hangUp()
	p.saveForSwitch(s[1])
	p.awaitSecuring()
	p.awaitNote("permit BGSAVE")
	if n := len(keysOnServers(t, s[:1], 0)); n != plainKeys {
		t.Fatalf("the former server has %d keys", n)
	}
	execute(t, s[1], "CONFIG", "SET", "save", "1 1")
	p.prints("done", "move", "main", "--wait")
	expectNoKeys(t, s[0])
}

func TestAMoveEndsOnAServerThatForbidsConfigAndSnapshots(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := []*redistest.Server{redistest.Start(t), redistest.Start(t, "save", "3600 1")}
	execute(t, s[1], "ACL", "SETUSER", "default", "-bgsave", "-config")
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.change(nodesAt(s[1]))
	expectPlain(t, p.Addr(), s[1])
	expectNoKeys(t, s[0])
}

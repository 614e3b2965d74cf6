package state_test

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
)

// rosterServer is a real server that has the notice of the fleet f with the epoch 5, and an empty roster.
type rosterServer struct {
	*testing.T
	conn *redistest.Conn
	id   string
}

const null = "<nil>"

func newRosterServer(t *testing.T) *rosterServer {
	conn, err := redistest.Start(t).Dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	s := &rosterServer{T: t, conn: conn}
	s.do("EVAL", state.PutNotice, 1, state.NoticeKey, "f", 5, "{}")
	if s.id = s.begin("f", 5, "first"); !strings.HasSuffix(s.id, " first") {
		t.Fatalf("the roster has the id %q", s.id)
	}
	return s
}

// do returns the reply or the error as text.
func (s *rosterServer) do(args ...any) string {
	reply, err := s.conn.Do(args...)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(reply)
}

func (s *rosterServer) begin(fleet string, epoch int, id string) string {
	return s.do("EVAL", state.BeginRoster, 2, state.RosterKey, state.NoticeKey, fleet, epoch, id)
}

func (s *rosterServer) read(epoch int) string {
	return s.do("EVAL", state.ReadRoster, 2, state.RosterKey, state.NoticeKey, "f", epoch)
}

func (s *rosterServer) enter(holder any, fleet string, epoch uint64) string {
	return s.do("EVAL", state.EnterRoster, 1, state.RosterKey, holder, state.RosterEntry{Fleet: fleet, Epoch: epoch}.String())
}

func (s *rosterServer) expect(what, got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestRosterIsClearOnlyIfItsNoticeAndAllHoldersFollow(t *testing.T) {
	s := newRosterServer(t)
	for holder := range 300 { // several pages
		s.enter(holder, "f", 5)
	}
	s.expect("all follow", s.read(5), s.id)
	s.enter(150, "f", 4)
	s.expect("one lags", s.read(5), null)
	s.enter(150, "former", 9)
	s.expect("one follows another fleet", s.read(5), null)
	for holder := range 300 {
		s.enter(holder, "f", 10)
	}
	s.expect("all are ahead", s.read(5), s.id)
	s.expect("the server lacks the announcement", s.read(10), null)
}

func TestRosterFromAnotherProcessIsReplaced(t *testing.T) {
	s := newRosterServer(t)
	s.expect("a valid one stays", s.begin("f", 5, "second"), s.id)
	s.enter("holder", "f", 5)
	s.do("HSET", state.RosterKey, state.RosterID, "earlier first")
	s.expect("it does not count", s.read(5), null)
	s.expect("it gets a new id", s.begin("f", 5, "second"), strings.Replace(s.id, "first", "second", 1))
	s.expect("it has no holder", s.do("HLEN", state.RosterKey), "1")
}

func TestOnlyTheCoordinatorOfTheLatestNoticeCreatesARoster(t *testing.T) {
	s := newRosterServer(t)
	s.do("UNLINK", state.RosterKey)
	s.expect("a holder", s.enter("holder", "f", 5), "0")
	s.expect("an earlier plan", s.begin("f", 4, "second"), null)
	s.expect("another fleet", s.begin("g", 5, "second"), null)
	s.expect("the key", s.do("EXISTS", state.RosterKey), "0")
}

func TestFullServerKeepsARoster(t *testing.T) {
	s := newRosterServer(t)
	s.do("UNLINK", state.RosterKey)
	s.do("CONFIG", "SET", "maxmemory", 1)
	s.expect("it begins", s.begin("f", 5, "first"), s.id)
	s.expect("a holder enters", s.enter("holder", "f", 4), "1")
	s.expect("it is removed", s.do("EVAL", state.PruneRoster, 1, state.RosterKey, s.id, s.id+"2", "holder"), s.id+"2")
	s.expect("the roster is clear", s.read(5), s.id+"2")
}

func TestHolderIsNeverRemovedWithoutANewID(t *testing.T) {
	for _, refused := range []string{"-hdel", "-hset"} {
		s := newRosterServer(t)
		s.enter("holder", "f", 4)
		s.expect("another roster", s.do("EVAL", state.PruneRoster, 1, state.RosterKey, "other", "next", "holder"), null)
		s.expect("its fields", s.do("HLEN", state.RosterKey), "2")
		s.do("ACL", "SETUSER", "default", refused)
		s.expect(refused, s.do("EVAL", state.PruneRoster, 1, state.RosterKey, s.id, "next", "holder"), null)
		s.expect("the key", s.do("EXISTS", state.RosterKey), "0")
	}
}

func TestRosterHasALimit(t *testing.T) {
	s := newRosterServer(t)
	s.do("EVAL", "for i = 2, tonumber(ARGV[1]) do redis.call('HSET', KEYS[1], i, 'f 4 0') end", 1, state.RosterKey, state.MaxRosterFields)
	s.expect("a known holder", s.enter(2, "f", 5), "1")
	if got := s.enter("new", "f", 5); !strings.Contains(got, "is full") {
		t.Errorf("a further holder gets %q", got)
	}
}

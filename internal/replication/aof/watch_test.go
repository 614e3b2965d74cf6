package aof

import (
	"crypto/sha1"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// server is a model whose rewrites end when the test says so.
type server struct {
	signs
	scripts             map[string]bool
	forbidden           string // a command
	commands, requested int
}

func (s *server) info() serverinfo.Info {
	status, flag := map[bool]string{false: "ok", true: "err"}, map[bool]int{true: 1}
	return serverinfo.Info(fmt.Sprintf("run_id:%s\r\naof_enabled:%d\r\naof_rewrites:%d\r\naof_rewrite_in_progress:%d\r\n"+
		"aof_last_write_status:%s\r\naof_last_bgrewrite_status:%s\r\nerrorstat_MISCONF:count=%d\r\nrole:%s\r\nrdb_last_bgsave_status:%s\r\n",
		s.runID, flag[s.inUse], s.rewrites, flag[s.running], status[s.writeFails], status[s.rewriteFailed], s.refusals,
		map[bool]string{false: "master", true: "slave"}[s.isReplica], status[s.snapshotFails]))
}

func (s *server) ask(args ...string) ([]byte, error) {
	s.commands++
	switch {
	case args[0] == s.forbidden:
		return []byte("-NOPERM no\r\n"), nil
	case args[0] == "PING":
		s.refusals++
	case args[0] == "BGREWRITEAOF":
		s.requested++
		s.beginRewrite()
	case args[1] == "LOAD":
		s.scripts[fmt.Sprintf("%x", sha1.Sum([]byte(args[2])))] = true
	case s.scripts[args[2]]:
		return []byte("*1\r\n:1\r\n"), nil
	default:
		return []byte("*1\r\n:0\r\n"), nil
	}
	return []byte("+OK\r\n"), nil
}

func (s *server) beginRewrite()            { s.rewrites, s.running = s.rewrites+1, true }
func (s *server) endRewrite(succeeds bool) { s.running, s.rewriteFailed = false, !succeeds }

// scene has a server, a second one on its machine, and two proxies.
type scene struct {
	*server
	neighbour           *server
	t                   *testing.T
	now                 time.Time
	coordinator, member *Watch
}

func newScene(t *testing.T) *scene {
	newServer := func() *server {
		return &server{signs: signs{runID: "first", inUse: true, rewrites: 4}, scripts: map[string]bool{}}
	}
	s := &scene{server: newServer(), neighbour: newServer(), t: t, now: time.Unix(1000, 0), coordinator: &Watch{}, member: &Watch{}}
	s.look()
	return s
}

// look lets a second pass, and then both proxies look at both servers.
func (s *scene) look() {
	s.now = s.now.Add(time.Second)
	for _, w := range []*Watch{s.member, s.coordinator} {
		for i, one := range []*server{s.server, s.neighbour} {
			w.Tend(Look{Address: fmt.Sprint(i), Info: one.info(), At: s.now, Decides: w == s.coordinator, Ask: one.ask, Log: slog.New(slog.DiscardHandler)})
		}
	}
}

// expect checks, a few seconds later, what both proxies say of the server, and how many rewrites they have requested.
func (s *scene) expect(what string, code state.Code, requested int) {
	s.t.Helper()
	for range 5 {
		s.look()
	}
	one, other := s.coordinator.Condition("0").Code, s.member.Condition("0").Code
	if one != code || other != code || s.requested != requested {
		s.t.Fatalf("%s: %q and %q after %d requests, want %q after %d", what, one, other, s.requested, code, requested)
	}
}

func (s *scene) restartProxies() { s.coordinator, s.member = &Watch{}, &Watch{} }

func TestHealthyServerGetsNoCommand(t *testing.T) {
	s := newScene(t)
	s.beginRewrite()
	s.expect("a usual rewrite", "", 0)
	s.endRewrite(true)
	s.rewrites = 0
	s.expect("new statistics", "", 0)
	s.inUse, s.refusals = false, 7
	s.expect("snapshots that have failed", "", 0)
	if s.commands > 0 {
		t.Errorf("it has got %d commands", s.commands)
	}
}

func TestFailedWriteAndItsCureOutlastAllProxies(t *testing.T) {
	s := newScene(t)
	s.writeFails = true
	s.expect("the disk is full", state.NeedsRewrite, 0)
	s.restartProxies()
	s.writeFails = false
	s.expect("new proxies after the failure", state.RewritesFile, 1)
	s.endRewrite(true)
	s.expect("the rewrite has ended", "", 1)
	s.restartProxies()
	s.expect("new proxies after the cure", "", 1)
	clear(s.scripts)
	s.member = &Watch{}
	s.expect("a new member after SCRIPT FLUSH", "", 1)
	s.refusals++
	s.expect("a failure between two looks", state.RewritesFile, 2)
	s.signs = signs{runID: "second", inUse: true}
	s.expect("the server has loaded its file", "", 2)
}

func TestOnlyARewriteAfterTheFailureCounts(t *testing.T) {
	s := newScene(t)
	s.beginRewrite()
	s.refusals++
	s.expect("a failure during a rewrite", state.NeedsRewrite, 0)
	s.endRewrite(true)
	s.expect("that rewrite has ended", state.RewritesFile, 1)
	s.refusals++
	s.endRewrite(true)
	s.expect("the next one has filled the disk", state.NeedsRewrite, 1)
	s.refusals, s.rewrites = 0, 0
	s.expect("new statistics", state.NeedsRewrite, 1)
	s.now = s.now.Add(firstPause)
	s.expect("after the pause", state.RewritesFile, 2)
	s.endRewrite(true)
	s.expect("in the end", "", 2)
}

func TestOldNoteDoesNotCoverAnUncountedFailure(t *testing.T) {
	s := newScene(t)
	s.refusals++
	s.expect("the first failure", state.RewritesFile, 1)
	s.endRewrite(true)
	s.expect("its cure", "", 1)
	s.writeFails, s.forbidden = true, "PING"
	s.look()
	s.writeFails = false
	s.expect("the second failure", state.RewritesFile, 2)
}

func TestRewritesThatDoNotFitGetRare(t *testing.T) {
	s := newScene(t)
	s.refusals++
	s.expect("the first attempt", state.RewritesFile, 1)
	for range 24 * 60 {
		s.now = s.now.Add(time.Minute - time.Second)
		if s.look(); s.running {
			s.refusals++
			s.endRewrite(false)
		}
	}
	s.expect("after a day", state.RewriteFails, 7)
	s.restartProxies()
	s.expect("a new coordinator", state.RewriteFails, 7)
	s.beginRewrite()
	s.endRewrite(true)
	s.expect("an operator has made room", "", 7)
}

func TestFailedRewriteAloneIsReportedButNotRepeated(t *testing.T) {
	s := newScene(t)
	s.beginRewrite()
	s.endRewrite(false)
	s.expect("the server's own rewrite has failed", state.RewriteFails, 0)
	s.now = s.now.Add(lastPause)
	s.expect("without a failed write", state.RewriteFails, 0)
}

func TestReplicaGetsNoSecondRewriteThatMayNotFit(t *testing.T) {
	s := newScene(t)
	s.isReplica, s.refusals, s.rewriteFailed = true, 1, true
	s.expect("an earlier rewrite could not even begin", state.RewritesFile, 1)
	s.endRewrite(false)
	s.look()
	s.now = s.now.Add(lastPause)
	s.expect("a day after the failure", state.RewriteFails, 1)
}

func TestMemberAsksOnceIfTheCoordinatorDoesNot(t *testing.T) {
	s := newScene(t)
	s.refusals, s.forbidden = 1, "SCRIPT"
	s.expect("the failure", state.RewritesFile, 1)
	s.endRewrite(true)
	s.expect("its cure", "", 1)
	s.member = &Watch{}
	for range standInTime / time.Second {
		s.look()
	}
	if s.requested != 1 {
		t.Errorf("the member has not waited for the coordinator")
	}
	s.look()
	s.look()
	s.endRewrite(true)
	s.expect("a new member that finds no note", "", 2)
}

func TestFailingSnapshotsComeBeforeTheRewrite(t *testing.T) {
	s := newScene(t)
	s.snapshotFails = true
	for range 5 {
		s.refusals++
		s.look()
	}
	if c := s.member.Condition("0"); c.Cause != state.SnapshotFails || s.requested > 0 {
		t.Errorf("the condition is %+v after %d requests", c, s.requested)
	}
	s.snapshotFails = false
	s.expect("it saves again", state.RewritesFile, 1)
}

func TestForbiddenRewriteIsLeftToTheOperator(t *testing.T) {
	s := newScene(t)
	s.refusals, s.forbidden = 1, "BGREWRITEAOF"
	s.look()
	s.look()
	if c := s.coordinator.Condition("0"); c.Code != state.RewriteFails || c.Name != "BGREWRITEAOF" {
		t.Errorf("the condition is %+v", c)
	}
	s.forbidden = "SCRIPT"
	s.beginRewrite()
	s.endRewrite(true)
	s.expect("the operator's rewrite", "", 0)
}

func TestServersOfAMachineRewriteInTurn(t *testing.T) {
	s := newScene(t)
	s.neighbour.refusals++
	s.look()
	s.refusals++
	s.expect("its neighbour rewrites", state.NeedsRewrite, 0)
	s.neighbour.endRewrite(true)
	s.expect("its neighbour has finished", state.RewritesFile, 1)
}

func TestNoSecondRewriteFillsTheDiskOfAnotherReplica(t *testing.T) {
	s := newScene(t)
	s.neighbour.isReplica, s.refusals = true, 1
	s.expect("the first attempt", state.RewritesFile, 1)
	s.endRewrite(false)
	for range 24 * 60 {
		s.now = s.now.Add(time.Minute)
		s.look()
	}
	s.expect("a day beside a replica", state.RewriteFails, 1)
}

func TestFailedRewritePutsTheFilesOnItsMachineInDoubt(t *testing.T) {
	s := newScene(t)
	s.neighbour.beginRewrite()
	s.neighbour.endRewrite(false)
	s.expect("its neighbour's rewrite has failed", state.NeedsRewrite, 0)
	if c := s.member.Condition("0"); c.Other != "1" {
		t.Errorf("the condition %+v does not name the neighbour", c)
	}
	s.neighbour.beginRewrite()
	s.neighbour.endRewrite(true)
	s.expect("the disk has room again", state.RewritesFile, 1)
	s.endRewrite(true)
	s.expect("its own rewrite", "", 1)

	s.neighbour.beginRewrite()
	s.neighbour.endRewrite(false)
	s.expect("a further failure", state.NeedsRewrite, 1)
	s.signs = signs{runID: "second", inUse: true}
	s.expect("a process that has started since", "", 1)
}

// doubtAfterNeighbour returns a scene whose server waits for the rewrite of its neighbour.
func doubtAfterNeighbour(t *testing.T) *scene {
	s := newScene(t)
	s.neighbour.beginRewrite()
	s.neighbour.endRewrite(false)
	for range 2 * standInTime / time.Second {
		s.look()
	}
	return s
}

func TestRewriteInDoubtIsRequestedOnceByTheCoordinator(t *testing.T) {
	s := doubtAfterNeighbour(t)
	s.neighbour.inUse = false // its operator has given up on the file
	s.look()
	s.look()
	if s.requested != 1 || s.member.load("0").pause != 0 {
		t.Errorf("%d requests, and the member has the pause %v", s.requested, s.member.load("0").pause)
	}
	s.endRewrite(false)
	s.look()
	s.now = s.now.Add(lastPause)
	s.expect("a day after it has failed", state.RewriteFails, 1)
}

func TestNeighboursNextAttemptIsNoFurtherFailure(t *testing.T) {
	s := doubtAfterNeighbour(t)
	s.beginRewrite()
	s.endRewrite(true)
	s.expect("the operator's rewrite", "", 0)
	s.neighbour.beginRewrite()
	s.expect("its neighbour tries again", "", 0)
}

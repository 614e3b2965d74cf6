package voting

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/serverinfo"
)

const examinationTime = examineEvery * beat

func startedFixture(t *testing.T) *fixture {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.clock.pass(examinationTime)
	return f
}

func (f *fixture) expectObstacle(when string, want Obstacle) {
	f.t.Helper()
	s := f.set.Status().Servers[0]
	if s.Obstacle != want || (s.State == StateBarred) != (want != "") || (s.Cause == RefusesWrites) != (want != "") {
		f.t.Errorf("%s: the server is %+v, want the obstacle %q", when, s, want)
	}
}

func TestRefusalIsKnownWithoutAClient(t *testing.T) {
	for want, c := range map[Obstacle]struct{ info, reply string }{
		OutOfMemory: {"used_memory:2000\r\nmaxmemory:1000\r\n", "OOM command not allowed"},
		CannotSave:  {"rdb_last_bgsave_status:err\r\n", "MISCONF Redis is configured to save"},
		NoReplicas:  {"min_slaves_good_slaves:0\r\n", "NOREPLICAS Not enough good replicas to write."},
	} {
		f := startedFixture(t)
		m := f.models[0]
		m.info = c.info
		f.clock.pass(examinationTime)
		f.expectObstacle("while it accepts writes", "")
		m.refuses["SET"] = c.reply
		f.clock.pass(examinationTime)
		f.expectObstacle("while it refuses them", want)
		f.expectBarred(0, Vote, "") // it can still release locks
		if !strings.Contains(f.log.String(), obstacleReasons[want]) {
			t.Errorf("the log lacks %s:\n%s", want, f.log.String())
		}
		m.info = ""
		clear(m.refuses)
		f.clock.pass(examinationTime)
		f.expectObstacle("afterwards", "")
	}
}

func TestHealthyServerGetsNoFurtherRequests(t *testing.T) {
	f := startedFixture(t)
	f.models[0].info = "used_memory:1200\r\nmem_not_counted_for_evict:250\r\nmaxmemory:1000\r\nconnected_clients:7\r\nmaxclients:10\r\n" +
		"db0:keys=42,expires=0\r\n"
	f.clock.pass(time.Minute)
	if got := f.models[0].commands; slices.Contains(got, "SET") {
		t.Errorf("it got %v", got)
	}
	if got, want := f.set.Status().Servers[0].Usage, (Usage{Memory: 950, MaxMemory: 1000, Clients: 7, MaxClients: 10, Keys: 42}); got != want {
		t.Errorf("its usage is %+v, want %+v", got, want)
	}
}

func TestRefusedScriptCountsUntilAWriteSucceeds(t *testing.T) {
	f := startedFixture(t)
	f.models[0].refuses["EVAL"] = "OOM command not allowed"
	f.call(0, vote)
	clear(f.models[0].refuses)
	f.call(0, vote) // the lock may be held, so that the script writes nothing
	f.expectObstacle("after the refusal", OutOfMemory)
	f.clock.pass(examinationTime)
	f.expectObstacle("after the next examination", "")
}

func TestMissingRightCountsUntilTheSameScriptSucceeds(t *testing.T) {
	for _, reply := range []string{
		"NOPERM this user has no permissions to run the 'eval' command",
		"ERR The user executing the script can't run this command or subcommand script: 1f, on @user_script:1.",
		"ERR ACL failure in script: User ringmain has no permissions to run the 'setrange' command",
	} {
		f := startedFixture(t)
		refuse := func(script *Script) {
			f.models[0].refuses["EVAL"] = reply
			f.call(0, script)
			clear(f.models[0].refuses)
		}
		refuse(vote)
		f.clock.pass(2 * examinationTime)
		f.expectObstacle("after probes", NoRights)
		f.call(0, vote)
		f.expectObstacle("after the same script", "")
		refuse(read)
		f.clock.pass(rightsSpan)
		f.expectObstacle("much later", "")
	}
}

func TestRefusedConnectionHasItsObstacle(t *testing.T) {
	f := startedFixture(t)
	for reason, want := range map[string]Obstacle{"ERR max number of clients reached": TooManyClients, "BUSY Redis is busy": Busy, "is unreachable": ""} {
		f.models[0].down = reason
		if s := f.set.Status().Servers[0]; s.State != StateDown || s.Obstacle != want {
			t.Errorf("%s: %+v", reason, s)
		}
	}
}

func FuzzUsage(f *testing.F) {
	f.Add("used_memory:-1\r\nmaxmemory:9223372036854775807\r\nmaxclients:x\r\ndb0:keys=-3\r\n")
	f.Fuzz(func(t *testing.T, info string) {
		if u := readUsage(serverinfo.Info(info)); min(u.Memory, u.MaxMemory, u.Clients, u.MaxClients, u.Keys) < 0 {
			t.Errorf("%+v", u)
		}
	})
}

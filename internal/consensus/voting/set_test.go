package voting

import (
	"maps"
	"strings"
	"testing"
	"time"
)

func TestPersistentQuorumVotesAtOnce(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.expectAll(Vote, notExamined)
	f.set.Start()
	f.expectAll(Vote, "")
	f.expectAll(Register, "")
	f.models[1].body = func([]string) string { return ":7\r\n" }
	if a := f.call(1, vote); a.Outcome != Done || len(a.Values) != 1 || a.Values[0].Int != 7 {
		t.Errorf("a vote gives %+v", a)
	}
	if a := f.call(1, read); a.Outcome != Done || len(a.Values) != 1 || a.Values[0].Int != 7 {
		t.Errorf("a read gives %+v", a)
	}
	if got := f.set.Missing(Vote); got != `3/3 servers of quorum "safe" can vote` {
		t.Errorf("missing: %s", got)
	}
}

func TestUnsuitableServersAreBarred(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(f *fixture, m *model)
		want   string
	}{
		{"without fsync", func(_ *fixture, m *model) { m.config["appendfsync"] = "everysec" },
			`may lose acknowledged writes: appendfsync is "everysec", not "always"`},
		{"without AOF", func(_ *fixture, m *model) { m.config["appendonly"] = "no" },
			`may lose acknowledged writes: appendonly is "no", not "yes"`},
		{"no fsync in rewrites", func(_ *fixture, m *model) { m.config["no-appendfsync-on-rewrite"] = "yes" },
			`may lose acknowledged writes: no-appendfsync-on-rewrite is "yes", not "no"`},
		{"CONFIG refused", func(_ *fixture, m *model) { m.refuses["CONFIG"] = "NOPERM no" }, noConfig},
		{"CONFIG renamed", func(_ *fixture, m *model) { m.refuses["CONFIG"] = "ERR unknown command 'CONFIG'" }, noConfig},
		{"CONFIG postponed", func(_ *fixture, m *model) { m.refuses["CONFIG"] = "BUSY script" }, `refuses CONFIG: BUSY script`},
		{"INFO refused", func(_ *fixture, m *model) { m.refuses["INFO"] = "NOPERM no" }, `refuses INFO: NOPERM no`},
		{"evicting", func(_ *fixture, m *model) { m.info = "maxmemory:100\r\nmaxmemory_policy:allkeys-lru\r\n" },
			`may evict keys: maxmemory-policy is "allkeys-lru"`},
		{"evicting, but never full", func(_ *fixture, m *model) { m.info = "maxmemory:0\r\nmaxmemory_policy:allkeys-lru\r\n" }, ""},
		{"bounded", func(_ *fixture, m *model) { m.info = "maxmemory:100\r\nmaxmemory_policy:noeviction\r\n" }, ""},
		{"a replica", func(_ *fixture, m *model) { m.role = "slave" }, "is a replica"},
		{"promoted", func(_ *fixture, m *model) { m.info = "second_repl_offset:120\r\n" },
			"was a replica once and may lack writes that it had not received"},
		{"never a replica", func(_ *fixture, m *model) { m.info = "second_repl_offset:-1\r\n" }, ""},
		{"of a cluster", func(_ *fixture, m *model) { m.info = "cluster_enabled:1\r\n" }, "is a node of a Redis Cluster"},
		{"emptied", func(_ *fixture, m *model) { clear(m.keys) }, noIdentity},
		{"half an identity", func(_ *fixture, m *model) { delete(m.keys, SettingsKey) }, "has an incomplete identity: its settings are missing"},
		{"a strange identity", func(_ *fixture, m *model) { m.keys[IdentityKey] = "x" }, "has an invalid identity"},
		{"another set's", func(f *fixture, _ *model) { f.identify(0, "set-b") },
			"belongs to another quorum, or the quorum was initialised again: then restart Ringmain"},
		{"other servers'", func(_ *fixture, m *model) { m.keys[IdentityKey] = "set-a 0 feed g" },
			"belongs to a quorum with other servers than this proxy's configuration"},
		{"at another position", func(f *fixture, m *model) { m.keys[IdentityKey] = "set-a 2 " + f.set.Nodes + " g" },
			"is server 3 of its quorum, but server 1 in this proxy's configuration"},
		{"made by itself", func(f *fixture, m *model) { m.keys[IdentityKey] = f.set.Nodes + " 0 " + f.set.Nodes + " g" },
			"belongs to a quorum with persistence: none, unlike this proxy's configuration"},
		{"other settings", func(_ *fixture, m *model) { m.keys[SettingsKey] = "h2" }, otherSettings},
		{"unreachable", func(_ *fixture, m *model) { m.down = "is unreachable" }, "is unreachable"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFixture(t, 3, FsyncAlways).initialised()
			test.change(f, f.models[0])
			f.set.Start()
			for _, kind := range []Kind{Vote, Register, Release} {
				f.expectBarred(0, kind, test.want)
				f.expectBarred(1, kind, "")
			}
			if cause := f.set.Status().Servers[0].Cause; cause == NoConfig != (test.want == noConfig) {
				t.Errorf("the cause is %q", cause)
			}
			outcome := Done
			if test.want != "" {
				outcome = NotDone
				if got := f.set.Missing(Vote); got != `2/3 servers of quorum "safe" can vote: s0 `+test.want {
					t.Errorf("missing: %s", got)
				}
			}
			if a := f.call(0, vote); a.Outcome != outcome || a.Reason != test.want {
				t.Errorf("a vote gives %+v", a)
			}
		})
	}
}

func TestQuorumWithAnUnfinishedRestoreNamesThat(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways)
	f.models[0].keys = map[string]string{initKey: "set-a", restoreKey: "source"}
	f.set.Start()
	if got := f.set.Refusal(Register); !strings.Contains(got, "ringmain restore") || strings.Contains(got, "quorum init") || !f.set.Status().Restoring {
		t.Errorf("during the restore: %s", got)
	}
	clear(f.models[0].keys)
	f.clock.pass(3 * time.Second)
	if got := f.set.Refusal(Register); !strings.Contains(got, "quorum init") || f.set.Status().Restoring {
		t.Errorf("with empty servers: %s", got)
	}
}

func TestUninitialisedQuorumNamesTheCommand(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways)
	f.set.Start()
	if got, want := f.set.Refusal(Register), "NOQUORUM 0/3 servers of quorum \"safe\" can vote: s0, s1, s2: each "+noIdentity+
		"; run: ringmain quorum init safe"; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	for i := range f.models {
		if len(f.models[i].keys) > 0 {
			t.Error("an identity was written where only quorum init may")
		}
		f.identify(i, "set-a")
	}
	f.clock.pass(2 * time.Second)
	f.expectAll(Vote, "")
}

// The first server belongs to a different quorum from the other two, which are down at first. It must stay unused while the
// others are down, and also after they have returned.
func TestMajorityDeterminesTheSet(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.models[1].down, f.models[2].down = "is unreachable", "is unreachable"
	f.identify(0, "set-b")
	f.set.Start()
	f.expectBarred(0, Register, unconfirmed)
	f.models[1].down, f.models[2].down = "", ""
	f.set.Connected(1)
	f.set.Connected(2)
	f.expectBarred(1, Register, "")
	f.expectBarred(0, Register, "belongs to another quorum, or the quorum was initialised again: then restart Ringmain")
}

func TestDifferentSettingsReturnLOCKSET(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.models[0].keys[SettingsKey] = "h2"
	f.set.Start()
	f.models[1].down = "is unreachable"
	if got := f.set.Refusal(Vote); !strings.HasPrefix(got, "NOQUORUM 1/3 servers") {
		t.Errorf("with one that differs: %s", got)
	}
	f.models[1].down = ""
	f.models[1].keys[SettingsKey] = "h2"
	if a := f.call(1, vote); a.Outcome != NotDone || a.Reason != otherSettings {
		t.Errorf("a vote gives %+v", a)
	}
	if got := f.set.Refusal(Vote); !strings.HasPrefix(got, "LOCKSET 1/3 servers") || !strings.Contains(got, "; give all proxies the same configuration") {
		t.Errorf("with two that differ: %s", got)
	}
}

func TestQuorumWithoutPersistenceBeginsInQuarantine(t *testing.T) {
	f := newFixture(t, 3, None)
	f.set.Start()
	want := "does not vote on locks for another 12 s: it was recently initialised, changed or repaired"
	f.expectAll(Vote, want)
	f.expectAll(Register, "")
	if got := f.set.Missing(Vote); !strings.Contains(got, "s2: each "+want) {
		t.Errorf("missing: %s", got)
	}
	f.clock.pass(11 * time.Second)
	f.expectBarred(0, Vote, "does not vote on locks for another 1 s: it was recently initialised, changed or repaired")
	if a := f.call(0, vote); a.Outcome != NotDone {
		t.Errorf("a vote gives %+v", a)
	}
	f.clock.pass(100 * time.Millisecond)
	f.expectAll(Vote, "")
	if f.set.Persistent() {
		t.Error("the set says that it persists writes")
	}
}

func TestEmbeddedQuorumVotesAtOnce(t *testing.T) {
	f := newFixture(t, 3, Embedded)
	for _, m := range f.models {
		m.began = f.clock.now
		m.refuses["CONFIG"] = "ERR unknown command"
	}
	f.set.Start()
	f.expectAll(Vote, "")
	if !f.set.Persistent() {
		t.Error("an embedded set does not count as persistent")
	}
	f.models[1].clockAhead = time.Hour
	if a := f.call(1, vote); a.Outcome != Done {
		t.Errorf("a vote gives %+v", a)
	}
}

func TestSelfInitialisationLogsNoFalseWarnings(t *testing.T) {
	for p, warnings := range map[Persistence]int{Embedded: 0, None: 3} { // None: the three servers are in quarantine
		f := newFixture(t, 3, p)
		f.set.Start()
		if got := strings.Count(f.log.String(), "level=WARN"); got != warnings || strings.Contains(f.log.String(), "may not vote") {
			t.Errorf("persistence %d: the log has %d warnings:\n%s", p, got, f.log.String())
		}
		f.models[1].keys = map[string]string{}
		f.models[1].refuses["EVAL"] = "NOPERM no"
		f.clock.pass(time.Minute)
		if !strings.Contains(f.log.String(), "may not vote") {
			t.Errorf("persistence %d: the log does not mention a server that has lost its identity", p)
		}
	}
}

// A server is in quarantine for two reasons, which end at nearly the same time. Which of the two ends last changes from beat
// to beat.
func TestQuarantineWithTwoReasonsIsLoggedOnce(t *testing.T) {
	f := newFixture(t, 3, None)
	f.set.Start()
	s := f.set.servers[0]
	for i := range 20 {
		earlierOrLater := time.Duration(i%3-1) * time.Millisecond // -1, 0 or 1 ms
		s.quarantineEnd, s.quarantineReason = s.storedQuarantineEnd+earlierOrLater, "was started recently and may have lost locks"
		f.clock.pass(beat)
	}
	if got := strings.Count(f.log.String(), "casts no vote for a time\" quorum=safe server=s0"); got != 1 {
		t.Errorf("the log mentions one server %d times:\n%s", got, f.log.String())
	}
	f.clock.pass(2 * time.Second)
	s.quarantine(0, "had a clock jump")
	f.clock.pass(beat)
	if !strings.Contains(f.log.String(), "jump") {
		t.Error("the log does not mention a longer quarantine")
	}
}

func TestRecentlyStartedServerIsInQuarantine(t *testing.T) {
	f := newFixture(t, 3, None)
	f.set.Start()
	f.clock.pass(20 * time.Second)
	f.models[0].began = f.clock.now - 4*time.Second

	other := *f // another proxy that has not seen the server before
	other.expects = make([]string, 3)
	other.set = New(f.set.Settings)
	other.set.Start()
	// The quarantine takes 11.1 s from the start. A reported uptime of 4 s means that at least 3 s have passed.
	other.expectBarred(0, Vote, "does not vote on locks for another 9 s: it was started recently and may have lost locks")
	other.expectBarred(1, Vote, "")
	f.expectAll(Vote, "") // this proxy knows the process
	f.clock.pass(8101 * time.Millisecond)
	other.expectBarred(0, Vote, "")
}

func TestQuarantineAllowsForRoundedUptime(t *testing.T) {
	f := newFixture(t, 3, None)
	f.set.Start()
	f.clock.pass(20 * time.Second)
	// Redis counts in whole seconds: the server was started 4.1 s ago, but reports an uptime of 5 s.
	f.models[0].began = f.clock.now - 5*time.Second
	other := *f
	other.expects = make([]string, 3)
	other.set = New(f.set.Settings)
	other.set.Start()
	f.clock.pass(Quarantine(10*time.Second, 0.01) - 4100*time.Millisecond - time.Millisecond)
	if other.set.Barred(0, Vote) == "" {
		t.Error("the server votes although a lock that it may have lost is still held")
	}
}

func TestRestartedServerWithoutPersistenceIsInQuarantine(t *testing.T) {
	f := newFixture(t, 3, None)
	f.set.Start()
	f.clock.pass(20 * time.Second)
	old := f.models[0].keys
	f.restart(0, old) // with the data of a snapshot
	f.expectBarred(0, Vote, "does not vote on locks for another 12 s: it was restarted and may have lost locks")
	f.expectBarred(0, Register, "")
	f.clock.pass(5 * time.Second)
	f.restart(0, old)
	f.expectBarred(0, Vote, "does not vote on locks for another 12 s: it was restarted and may have lost locks")
	f.clock.pass(11200 * time.Millisecond)
	f.expectBarred(0, Vote, "")
}

func TestRestartedServerWithPersistenceVotesAtOnce(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.restart(0, f.models[0].keys)
	f.expectBarred(0, Vote, "")
	f.restart(0, map[string]string{})
	f.expectBarred(0, Vote, noIdentity)
	f.expectBarred(0, Release, noIdentity)
}

func TestVoteDetectsFlush(t *testing.T) {
	for _, p := range []Persistence{None, FsyncAlways} {
		f := newFixture(t, 3, p)
		if p == FsyncAlways {
			f.initialised()
		}
		f.set.Start()
		f.clock.pass(20 * time.Second)
		f.expectBarred(0, Vote, "")
		f.models[0].keys = map[string]string{}
		if a := f.call(0, vote); a.Outcome != NotDone || a.Reason != noIdentity {
			t.Errorf("a vote gives %+v", a)
		}
		if p == FsyncAlways {
			f.expectBarred(0, Vote, noIdentity)
		} else {
			f.expectBarred(0, Vote, "does not vote on locks for another 12 s: it has a new identity")
		}
	}
}

func TestProbeDetectsFlush(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.models[0].keys = map[string]string{}
	f.clock.pass(2 * beat)
	f.expectBarred(0, Vote, noIdentity)
	if n := strings.Count(f.log.String(), "server of a quorum may not vote"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, f.log.String())
	}
}

func TestStoredQuarantineIsRespected(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.models[0].quarantine = f.clock.now + 3*time.Second
	f.set.Start()
	f.expectBarred(0, Vote, "does not vote on locks for another 3 s: it was recently initialised, changed or repaired")
	f.expectBarred(0, Register, "")
	f.models[1].quarantine = f.clock.now + 3*time.Second // after its examination
	if a := f.call(1, vote); a.Outcome != NotDone || a.Reason != "does not vote on locks for another 3 s: it was recently initialised, changed or repaired" {
		t.Errorf("a vote gives %+v", a)
	}
	f.clock.pass(3 * time.Second)
	f.expectAll(Vote, "")
}

func TestVoteDuringClockJumpDoesNotCount(t *testing.T) {
	for _, step := range []time.Duration{time.Second, -time.Second} {
		f := newFixture(t, 3, FsyncAlways).initialised()
		f.set.Start()
		f.clock.pass(time.Second)
		f.models[0].clockAhead = step
		if a := f.call(0, vote); a.Outcome != Unknown || a.Reason != "had a clock jump" {
			t.Errorf("a vote after %v gives %+v", step, a)
		}
		f.expectBarred(0, Vote, "does not vote on locks for another 12 s: it had a clock jump")
		f.expectBarred(0, Register, "")
		f.expectBarred(1, Vote, "")
		f.clock.pass(12 * time.Second)
		f.expectBarred(0, Vote, "")
		f.models[1].clockAhead = step // found by a probe, without any vote
		f.clock.pass(time.Second)
		f.expectBarred(1, Vote, "does not vote on locks for another 11 s: it had a clock jump")
	}
}

func TestVotesInProgressDuringClockJumpDoNotCount(t *testing.T) {
	f := newRunningFixture(t)
	f.clock.pass(time.Second)
	f.models[0].clockAhead = time.Minute // all locks on the server have expired
	f.models[0].silent = true
	var got []Answer
	for range 3 {
		f.set.Call(Call{Script: vote}, func(a Answer) { got = append(got, a) })
	}
	f.models[0].answer()
	for i, a := range got {
		if a.Outcome != Unknown || a.Reason != "had a clock jump" {
			t.Errorf("vote %d gives %+v", i, a)
		}
	}
	if len(got) != 3 {
		t.Errorf("%d answers", len(got))
	}
}

func TestClockJumpDuringRestartIsDetected(t *testing.T) {
	f := newRunningFixture(t)
	f.clock.pass(time.Second)
	f.models[0].clockAhead = time.Minute
	f.restart(0, f.models[0].keys)
	f.call(0, vote)
	f.expectBarred(0, Vote, "does not vote on locks for another 12 s: it had a clock jump")
	f.restart(1, f.models[1].keys)
	f.call(1, vote)
	f.expectBarred(1, Vote, "")
}

func TestExaminationIsRepeated(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.models[0].config["appendfsync"] = "no"
	f.clock.pass(examineEvery * beat)
	f.expectBarred(0, Register, `may lose acknowledged writes: appendfsync is "no", not "always"`)
	f.models[0].config["appendfsync"] = "always"
	f.clock.pass(examineEvery * beat / 2)
	f.expectBarred(0, Register, "")
}

func TestServerWithoutCompleteFileIsBarred(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	m := f.models[0]
	m.info = "aof_rewrite_in_progress:1\r\n"
	f.set.Start()
	f.expectBarred(0, Register, firstFile)
	m.info = ""
	f.clock.pass(2 * time.Second)
	f.expectBarred(0, Register, "")
	m.info = "aof_rewrite_in_progress:1\r\n" // this is not the first file
	f.clock.pass(5 * time.Second)
	f.expectBarred(0, Register, "")
	m.config["appendonly"] = "no"
	f.clock.pass(5 * time.Second)
	m.config["appendonly"] = "yes" // now the server writes a first file again
	f.clock.pass(5 * time.Second)
	f.expectBarred(0, Register, firstFile)
}

func TestClosedSetRefusesCalls(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.set.Close()
	if a := f.call(0, vote); a.Outcome != NotDone || a.Reason != "is no longer used by this proxy" {
		t.Errorf("a vote gives %+v", a)
	}
	n := len(f.models[0].commands)
	f.clock.pass(time.Minute)
	if len(f.models[0].commands) != n {
		t.Error("requests are still sent to servers")
	}
}

// A server is repaired, and gets a new identity. After that, its data is replaced by a backup from before the repair. The
// backup has the old identity, which must not be accepted any more.
func TestRestoredOldDataIsDetected(t *testing.T) {
	f := newRepairFixture(t, 3)
	old := maps.Clone(f.models[1].keys)
	f.restart(1, map[string]string{})
	f.clock.pass(beat)
	f.models[1].keys[FloorKey] = "0001000000000000.0000000000000000"
	f.copies[0].done(nil)
	f.expectBarred(1, Register, "")
	repaired := maps.Clone(f.models[1].keys)
	f.restart(1, old)
	f.expectBarred(1, Register, Superseded)
	f.expectBarred(1, Vote, Superseded)
	f.restart(1, repaired)
	f.expectBarred(1, Register, "")
	f.models[1].keys = old // for example after SWAPDB
	f.call(1, read)
	f.expectBarred(1, Register, Superseded)
	f.models[1].keys = map[string]string{}
	f.clock.pass(minRepairPause + time.Second)
	f.models[1].keys[FloorKey] = "0002000000000000.0000000000000000"
	f.copies[1].done(nil)
	f.expectBarred(1, Register, "")
}

// A process that is started without appendonly has loaded an old snapshot, so it lacks acknowledged writes. It must be
// repaired if appendonly is then turned on without a restart.
func TestEnablingAppendOnlyAtRuntimeIsDetected(t *testing.T) {
	const off = `may lose acknowledged writes: appendonly is "no", not "yes"`
	f := newRepairFixture(t, 3)
	keys := f.models[1].keys
	f.models[1].config["appendonly"] = "no"
	f.restart(1, keys)
	f.expectBarred(1, Register, off)
	f.models[1].config["appendonly"] = "yes"
	f.restart(1, keys)
	f.expectBarred(1, Register, "") // the server has loaded its append-only file

	f.models[1].config["appendonly"] = "no"
	f.clock.pass(2 * examineEvery * beat)
	f.expectBarred(1, Register, off)
	f.models[1].config["appendonly"] = "yes"
	f.clock.pass(2 * examineEvery * beat)
	f.expectBarred(1, Register, "") // the process was never restarted, so nothing is lost

	f.models[1].config["appendonly"] = "no" // restarted without appendonly, which is then turned on
	f.restart(1, keys)
	f.models[1].config["appendonly"] = "yes"
	f.clock.pass(2 * examineEvery * beat)
	f.expectBarred(1, Register, startedWithoutFile)
	f.restart(1, keys)
	f.expectBarred(1, Register, startedWithoutFile)
	f.models[1].keys = map[string]string{}
	f.clock.pass(minRepairPause + 2*examineEvery*beat)
	f.copies[0].done(nil)
	f.expectBarred(1, Register, "")
}

func TestServerThatHasDroppedWritesFromItsFileWaitsForTheirLocks(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.models[0].info = "unexpected_error_replies:2\r\n"
	f.restart(0, f.models[0].keys)
	f.expectBarred(0, Vote, "does not vote on locks for another 12 s: it "+droppedWrites)
	f.expectBarred(0, Register, "")
	f.clock.pass(12 * time.Second)
	f.expectBarred(0, Vote, "")
}

func TestWipedQuorumIsNotAdvisedToInitialise(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	for i := range f.models {
		f.restart(i, map[string]string{})
	}
	if got := f.set.Missing(Register); !strings.HasSuffix(got, "has been in use, so see ringmain status") {
		t.Errorf("clients are told %q", got)
	}
}

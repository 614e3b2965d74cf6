package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

func TestQuorumInitSetsUpEmptyServersOnce(t *testing.T) {
	var addresses []string
	var servers []*redistest.Server
	for range 3 {
		s := redistest.Start(t, durable...)
		servers, addresses = append(servers, s), append(addresses, s.Addr())
	}
	text := quorumOf("fsync_always", addresses...)
	list := strings.Join(addresses, ", ")
	for _, step := range []struct {
		prepare func()
		args    []string
		code    int
		want    string // in the output
	}{
		{args: []string{"start", "safe"}, code: ExitUsage, want: "use init, change or adopt"},
		{args: []string{"init", "other"}, code: ExitError, want: `has no quorum "other": it has safe`},
		{func() { do(t, servers[1], "SET", "k", "v") }, []string{"init", "safe"}, ExitError,
			"ringmain quorum: nothing was changed: " + addresses[1] + " is not empty (keys: 1): use another server. If nobody needs these keys, delete them (FLUSHALL)\n"},
		{func() { do(t, servers[1], "FLUSHALL"); servers[2].Kill() }, []string{"init", "safe"}, ExitError,
			"ringmain quorum: nothing was changed: " + addresses[2] + " cannot be checked: "},
		{func() {
			if err := servers[2].Restart(); err != nil {
				t.Fatal(err)
			}
		}, []string{"init", "safe"}, ExitOK, `quorum "safe" is initialised: ` + list + "; locks can be acquired in 1m2s\n"},
		{args: []string{"init", "safe"}, want: "quorum \"safe\" is initialised already: nothing was changed\n"},
		{args: []string{"init"}, want: "quorum \"safe\" is initialised already: nothing was changed\n"},
		{func() { text = strings.Replace(text, "lock:*", "l:*", 1) }, []string{"init", "safe"}, ExitError, "ringmain quorum change"},
		{func() {
			for _, s := range servers {
				do(t, s, "FLUSHALL")
			}
		}, []string{"init", "safe", "--at-once"}, ExitOK, `quorum "safe" is initialised: ` + list + "\n"},
	} {
		if step.prepare != nil {
			step.prepare()
		}
		code, stdout, stderr := call(t, text, append([]string{"quorum"}, step.args...)...)
		if code != step.code || !strings.Contains(stdout+stderr, step.want) {
			t.Errorf("%v: exit code %d, output\n%s%s\nwant %d\n%s", step.args, code, stdout, stderr, step.code, step.want)
		}
	}
}

func TestQuorumInitRefusesQuorumsThatSetThemselvesUp(t *testing.T) {
	volatile := quorumOf("none", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4")
	for text, want := range map[string]string{
		volatile: `quorum "safe" has persistence: none: it needs no initialisation`,
		strings.Replace(volatile, "nodes: [127.0.0.1:2, 127.0.0.1:3, 127.0.0.1:4], persistence: none", "embedded: 3", 1): `quorum "safe" is embedded: it needs no initialisation`,
	} {
		if code, _, stderr := call(t, text, "quorum", "init", "safe"); code != ExitError || !strings.Contains(stderr, want) {
			t.Errorf("exit code %d, %s, want %s", code, stderr, want)
		}
	}
}

func TestQuorumInitNeedsANameAmongSeveralQuorums(t *testing.T) {
	text := "pools: {main: {embedded: 1}}\nquorums: {a: {nodes: ['127.0.0.1:2']}, b: {nodes: ['127.0.0.1:3']}}"
	if code, _, stderr := call(t, text, "quorum", "init"); code != ExitUsage || !strings.Contains(stderr, "missing argument NAME: config.yaml has the quorums a, b") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

// unattendedInit is three new servers, and the init that a deployment runs for them.
type unattendedInit struct {
	t       *testing.T
	servers []*redistest.Server
	record  string
	args    []string
}

func newUnattendedInit(t *testing.T) *unattendedInit {
	t.Chdir(t.TempDir())
	u := &unattendedInit{t: t, record: filepath.Join(t.TempDir(), "initialised"), args: []string{"quorum", "init", "--at-once"}}
	for range 3 {
		s := redistest.Start(t, durable...)
		u.servers, u.args = append(u.servers, s), append(u.args, "--quorum", s.Addr())
	}
	return u
}

// expect runs the command, and checks its exit code and a part of its output.
func (u *unattendedInit) expect(wantCode int, want string, more ...string) {
	u.t.Helper()
	code, stdout, stderr := callHere(u.t, append(append(u.args, "--record", u.record), more...)...)
	if code != wantCode || !strings.Contains(stdout+stderr, want) {
		u.t.Errorf("exit code %d, output\n%s%s\nwant %d, %s", code, stdout, stderr, wantCode, want)
	}
}

func (u *unattendedInit) wipe() {
	for _, s := range u.servers {
		do(u.t, s, "FLUSHALL")
	}
}

func TestRecordedInitNeverTakesWipedServersForNewOnes(t *testing.T) {
	u := newUnattendedInit(t)
	u.expect(ExitOK, "is initialised: ")
	u.expect(ExitOK, "initialised already")
	u.expect(ExitError, "ringmain quorum change", "--locks", "other:*")
	u.wipe()
	u.expect(ExitError, "start over with all counters at zero: ringmain quorum init safe", "--wait", "1h")
	if code, stdout, stderr := callHere(t, u.args...); code != ExitOK || !strings.Contains(stdout, "is initialised: ") {
		t.Errorf("the advised command: exit code %d, %s%s", code, stdout, stderr)
	}
	u.expect(ExitOK, "initialised already")
}

func TestRecordedInitOnlyNeedsAMajorityLater(t *testing.T) {
	u := newUnattendedInit(t)
	u.expect(ExitOK, "is initialised: ")
	do(t, u.servers[0], "FLUSHALL")
	u.expect(ExitOK, "initialised already")
	u.servers[0].Kill()
	u.expect(ExitOK, "initialised already", "--wait", "1h")
}

func TestRecordedInitRenewsALostRecord(t *testing.T) {
	u := newUnattendedInit(t)
	u.expect(ExitOK, "is initialised: ")
	if err := os.Remove(u.record); err != nil {
		t.Fatal(err)
	}
	u.expect(ExitOK, "initialised already")
	u.wipe()
	u.expect(ExitError, "it was initialised before")
}

func TestRefusedInitLeavesNeitherRecordNorIdentity(t *testing.T) {
	u := newUnattendedInit(t)
	u.expect(ExitError, "nothing was changed: the record cannot be created", "--record", filepath.Join(u.record, "unmounted"))
	do(t, u.servers[2], "SET", "k", "v")
	u.expect(ExitError, "is not empty")
	do(t, u.servers[2], "DEL", "k")
	u.expect(ExitOK, "is initialised: ")
}

func TestInitWaitsForServersThatStart(t *testing.T) {
	u := newUnattendedInit(t)
	u.servers[1].Kill()
	u.expect(ExitError, "cannot be checked", "--wait", "1ms")
	u.expectToOutwait("is initialised: ", func() {
		if err := u.servers[1].Restart(); err != nil {
			t.Error(err)
		}
	})
}

func TestRecordedInitWaitsForAnotherThatHasJustBegun(t *testing.T) {
	u := newUnattendedInit(t)
	if err := os.WriteFile(u.record, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	u.expectToOutwait("initialised already", func() {
		if code, _, stderr := callHere(t, u.args...); code != ExitOK {
			t.Errorf("the other command: exit code %d, %s", code, stderr)
		}
	})
}

// expectToOutwait runs the command with --wait, calls remedy when it has made a second attempt, and expects a success.
func (u *unattendedInit) expectToOutwait(want string, remedy func()) {
	do(u.t, u.servers[0], "CONFIG", "RESETSTAT")
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() { u.expect(ExitOK, want, "--wait", "1m") })
	secondAttempt := regexp.MustCompile(`cmdstat_pttl:calls=([2-9]|\d\d)`)
	for !u.t.Failed() && !secondAttempt.MatchString(u.servers[0].Client().Info(u.t.Context(), "commandstats").Val()) {
		time.Sleep(10 * time.Millisecond)
	}
	remedy()
}

package cli

import (
	"strings"
	"testing"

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
		{args: []string{"init"}, code: ExitUsage, want: "missing argument NAME"},
		{args: []string{"start", "safe"}, code: ExitUsage, want: "use init or change"},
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

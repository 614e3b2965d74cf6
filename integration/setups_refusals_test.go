package integration

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

func TestStartThatWouldDropASettingOrLeakIsRefusedUntilItsAdviceIsTaken(t *testing.T) {
	t.Parallel()
	open, protected := startRedis(t, 1)[0].Addr(), "redis://:hunter2@"+startRedis(t, 1, "requirepass", "hunter2")[0].Addr()
	for name, c := range map[string]struct{ variables, cure string }{
		"a misspelt variable": {"RINGMAIN_NODES=" + open + " RINGMAIN_STRICT_KEY=true", "RINGMAIN_ACCEPT=unused_variables"},
		"a protected server":  {"RINGMAIN_NODES=" + protected, "RINGMAIN_ALLOW_OPEN=true"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			for _, args := range [][]string{{"check", "--servers"}, {"--listen", redistest.FreeAddress(t), "--admin", redistest.FreeAddress(t)}} {
				cmd := exec.CommandContext(ctx, currentProgram(t), args...)
				cmd.Env = append(os.Environ(), strings.Fields(c.variables)...)
				if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), c.cure) {
					t.Errorf("%s: %v:\n%s", args, cmd.ProcessState, out)
				}
			}
			variables := map[string]string{}
			for pair := range strings.FieldsSeq(c.variables + " " + c.cure) {
				name, value, _ := strings.Cut(pair, "=")
				variables[name] = value
			}
			expect(t, "SET", dial(t, startEnvProxy(t, variables).Addr()).do("SET", "a", "1"), "+OK\r\n")
		})
	}
}

func TestStartWithoutServersHasAQuorumAndSaysThatItKeepsNothing(t *testing.T) {
	t.Parallel()
	p := startEnvProxy(t, map[string]string{})
	p.awaitText("status", "embedded, and keep nothing")
	for _, key := range []string{"lock:a", "redlock:a", "counter:a", "serial:a"} {
		if reply := dial(t, p.Addr()).do("RINGMAIN", "EXPLAIN", "GET", key); !strings.Contains(reply, "executed by the quorum") {
			t.Errorf("%s: %q", key, reply)
		}
	}
}

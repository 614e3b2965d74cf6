package integration

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The commands run in one shell, without a pause, as if they were pasted.
func TestFirstScreenOfTheSidecarsPageWorksAsItIs(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	var pairs []string
	for _, port := range strings.Fields("7001 7002 7003 7201 7202 7203 6380 6381 9380 9381") {
		_, free, _ := net.SplitHostPort(redistest.FreeAddress(t))
		pairs = append(pairs, port, free)
	}
	ports := strings.NewReplacer(pairs...)
	steps := stepsOfSection(t, "sidecar.md", "# Run sidecars", ports)
	if len(steps) < 10 {
		t.Fatalf("only these steps found: %v", steps)
	}
	server, _ := redistest.ServerPath()
	script := ports.Replace("set -e; export RINGMAIN_LISTEN=127.0.0.1:6380 RINGMAIN_ADMIN=127.0.0.1:9380\n") +
		fmt.Sprintf("ringmain() { %q \"$@\"; }; redis-server() { command %q \"$@\" --bind 127.0.0.1; }\n", currentProgram(t), server) +
		"redis-cli() { command redis-cli --no-raw \"$@\"; }\n"
	for i, step := range steps {
		script += fmt.Sprintf("exec >step-%d.log 2>&1\n%s\n", i, step.command)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", script)
	shell.Dir, shell.SysProcAttr = t.TempDir(), &syscall.SysProcAttr{Setpgid: true}
	succeed(t, shell.Start())
	defer func() { _ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }() // the servers and sidecars
	failure := shell.Wait()
	for i, step := range steps {
		out, _ := os.ReadFile(filepath.Join(shell.Dir, fmt.Sprintf("step-%d.log", i))) // missing after a failure
		if failure != nil || !step.isPrintedIn(string(out)) {
			t.Errorf("%s prints\n%s\nwant %q (the shell: %v)", step.command, out, step.prints, failure)
		}
	}
}

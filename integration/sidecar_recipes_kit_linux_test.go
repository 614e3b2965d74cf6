package integration

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/testkit/pagetest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// recipeShell runs the recipes of docs/sidecar.md and docs/locks.md on free ports. Its steps share their variables and folder.
// It plays the pages' `deploy` itself, with two sidecars whose applications stop and start with them.
type recipeShell struct {
	t        *testing.T
	dir      string
	ports    map[string]string // by the port on the page
	sidecars [2]*recipeSidecar
	groups   []int // the process groups of the servers
	load     *recipeLoad
}

type recipeSidecar struct {
	process *exec.Cmd
	log     string
}

// recipeMaxTTL replaces the default of two minutes, for which a repair and a restore would wait.
const recipeMaxTTL = 10 * time.Second

// pagePort matches the ports of the pages.
var pagePort = regexp.MustCompile(`\b([78][02]0\d|6379|[69]38[01])\b`)

// newRecipeShell starts the six servers and initialises the quorum, as in steps 1 and 2 of docs/sidecar.md.
func newRecipeShell(t *testing.T) *recipeShell {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	r := &recipeShell{t: t, dir: t.TempDir(), ports: map[string]string{}, load: newRecipeLoad(t)}
	server, _ := redistest.ServerPath()
	succeed(t, os.WriteFile(filepath.Join(r.dir, "functions"), fmt.Appendf(nil,
		"ringmain() { %q \"$@\"; }; redis-server() { exec %q \"$@\" --bind 127.0.0.1; }\n", currentProgram(t), server), 0o600))
	succeed(t, os.WriteFile(filepath.Join(r.dir, "variables"), nil, 0o600))
	r.must(fmt.Sprint("export RINGMAIN_LISTEN=127.0.0.1:6380 RINGMAIN_ADMIN=127.0.0.1:9380 RINGMAIN_MAX_TTL=", recipeMaxTTL))
	t.Cleanup(r.close)
	r.follow("sidecar.md", "", 0)
	r.follow("sidecar.md", "", 1)
	return r
}

// port returns the free port that stands for one of the pages. As there, a server's TLS port is 1000 above its plain one.
func (r *recipeShell) port(printed string) string {
	for r.ports[printed] == "" {
		free := netip.MustParseAddrPort(redistest.FreeAddress(r.t)).Port()
		if printed[0] == '7' {
			if redistest.Reserve(int(free)+1000) != nil {
				continue
			}
			r.ports["8"+printed[1:]] = fmt.Sprint(free + 1000)
		}
		r.ports[printed] = fmt.Sprint(free)
	}
	return r.ports[printed]
}

func (r *recipeShell) address(printed string) string { return "127.0.0.1:" + r.port(printed) }

// shell returns the process for a command of the pages. It has the variables of all earlier ones.
func (r *recipeShell) shell(ctx context.Context, command, end string) *exec.Cmd {
	script := "set -eo pipefail; . ./functions; . ./variables\n" + pagePort.ReplaceAllStringFunc(command, r.port) + "\n" + end
	shell := exec.CommandContext(ctx, "bash", "-c", script)
	shell.Dir, shell.SysProcAttr = r.dir, &syscall.SysProcAttr{Setpgid: true}
	return shell
}

// run returns the output of a command, with the pages' ports. What it starts in the background ends with the test.
func (r *recipeShell) run(command string) (string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Minute)
	defer cancel()
	out, err := os.CreateTemp(r.dir, "output") // not a pipe, which a server would keep open
	succeed(r.t, err)
	defer out.Close()
	shell := r.shell(ctx, command, `declare -p | grep -E '^declare -. (RINGMAIN_[A-Z_]+|AT|CA|OLD|PASSWORD)=' >next; mv next variables`)
	shell.Stdout, shell.Stderr = out, out
	succeed(r.t, shell.Start())
	failure := shell.Wait()
	if strings.Contains(command, " &") && strings.Contains(command, "redis-server") {
		r.groups = append(r.groups, shell.Process.Pid)
		for _, port := range pagePort.FindAllString(command, -1) { // a person types more slowly than a server starts
			r.must("until redis-cli -p " + port + " PING; do sleep 0.05; done")
		}
	}
	printed, err := os.ReadFile(out.Name())
	succeed(r.t, err)
	var pairs []string
	for onPage, free := range r.ports {
		pairs = append(pairs, ":"+free, ":"+onPage)
	}
	return strings.NewReplacer(pairs...).Replace(string(printed)), failure
}

func (r *recipeShell) must(command string) string {
	r.t.Helper()
	out, err := r.run(command)
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return out
}

// follow runs a block of a section, or of the page's introduction if heading is empty, and compares each output with the page.
func (r *recipeShell) follow(page, heading string, block int) {
	r.t.Helper()
	text, sections := pagetest.Sections(pageText(r.t, page))
	if heading != "" {
		text = sections[heading]
	}
	blocks := pagetest.Blocks(text)
	if block >= len(blocks) || len(blocks[block].Steps()) == 0 {
		r.t.Fatalf("%s has no commands in block %d of %q", page, block, heading)
	}
	for _, step := range blocks[block].Steps() {
		r.load.during(step.Command)
		if step.Command == "deploy" {
			r.deploy()
		} else if strings.HasPrefix(step.Command, "ringmain 2>first.log &") {
			r.restart(0)
		} else if out, err := r.run(step.Command); !pagetest.Matches(step.Output, out, err) {
			r.t.Fatalf("%s: %v, and prints\n%s\nwant\n%s", step.Command, err, out, step.Output)
		}
	}
}

// startSidecars is step 3 of docs/sidecar.md.
func (r *recipeShell) startSidecars() {
	r.t.Helper()
	for i := range r.sidecars {
		r.restart(i)
	}
	r.must("ringmain status --wait 1m && ringmain status --wait 1m --admin 127.0.0.1:9381")
}

// deploy restarts the sidecars one by one, and connects each application to its own.
func (r *recipeShell) deploy() {
	r.t.Helper()
	for i := range r.sidecars {
		r.load.stop(i)
		r.restart(i)
		r.load.start(i, r.address(fmt.Sprint("638", i)))
		r.load.goesOn()
	}
}

// restart starts a sidecar with the present variables, and waits until it listens.
func (r *recipeShell) restart(i int) {
	r.t.Helper()
	r.stop(i)
	log := filepath.Join(r.dir, fmt.Sprint("sidecar", i, ".log"))
	process := r.shell(context.Background(),
		fmt.Sprintf(`exec %q --listen 127.0.0.1:638%d --admin 127.0.0.1:938%[2]d 2>>"$LOG"`, currentProgram(r.t), i), "")
	process.Env = append(os.Environ(), "LOG="+log)
	succeed(r.t, process.Start())
	r.sidecars[i] = &recipeSidecar{process, log}
	r.must(fmt.Sprintf("until redis-cli -p 638%d PING >/dev/null; do sleep 0.05; done", i))
}

func (r *recipeShell) stop(i int) {
	if s := r.sidecars[i]; s != nil && s.process.ProcessState == nil {
		_ = s.process.Process.Signal(syscall.SIGTERM) // Wait reports a process that has ended
		if err := s.process.Wait(); err != nil {
			r.t.Errorf("sidecar %d: %v", i, err)
		}
	}
}

// lose kills the servers at these ports of the pages.
func (r *recipeShell) lose(ports ...string) {
	for _, port := range ports {
		r.must("kill -9 $(redis-cli -p " + port + ` INFO server | tr -d '\r' | sed -n 's/^process_id://p')`)
	}
}

// uses waits until both sidecars are well, and use exactly the cache's servers at these ports of the pages.
func (r *recipeShell) uses(ports ...string) {
	r.t.Helper()
	for i := range r.sidecars {
		var out string
		if !happens(time.Minute, func() bool {
			out, _ = r.run(fmt.Sprint("ringmain status --admin 127.0.0.1:938", i)) // the output decides
			return len(regexp.MustCompile(`(?m):(`+strings.Join(ports, "|")+`) +up$`).FindAllString(out, -1)) == len(ports) &&
				strings.HasPrefix(out, fmt.Sprintf(allIsWell+": all %d nodes are up", len(ports)))
		}) {
			r.t.Fatalf("sidecar %d does not use %v:\n%s", i, ports, out)
		}
	}
	r.load.works()
}

// logged returns how often the sidecars have logged a text.
func (r *recipeShell) logged(text string) (n int) {
	for _, s := range r.sidecars {
		log, err := os.ReadFile(s.log)
		succeed(r.t, err)
		n += strings.Count(string(log), text)
	}
	return n
}

func (r *recipeShell) close() {
	for i := range r.sidecars {
		r.load.stop(i)
	}
	r.load.report()
	for i, s := range r.sidecars {
		r.stop(i)
		if s != nil && r.t.Failed() {
			log, _ := os.ReadFile(s.log) // only for the reader
			r.t.Logf("log of sidecar %d:\n%s", i, log)
		}
	}
	for _, group := range r.groups {
		_ = syscall.Kill(-group, syscall.SIGKILL) // its servers may be lost already
	}
}

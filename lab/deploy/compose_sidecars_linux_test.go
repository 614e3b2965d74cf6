package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// sidecarProject is the Compose file with sidecars at work: Ringmain as containers, and this machine's Redis with the file's arguments.
type sidecarProject struct {
	*types.Project
	cache, quorum []*redistest.Server
	addresses     *strings.Replacer // of the servers
	init          workload
	initTree      string // has the volume with the record
}

// startSidecarProject starts the servers.
func startSidecarProject(t *testing.T) *sidecarProject {
	t.Helper()
	p := &sidecarProject{Project: compose(t, "compose")}
	var pairs []string
	start := func(name string) *redistest.Server {
		s := redistest.Start(t, optionsIn(p.Services[name].Command[1:])...)
		pairs = append(pairs, name+":6379", s.Addr())
		return s
	}
	for _, letter := range []string{"a", "b", "c"} {
		p.cache, p.quorum = append(p.cache, start("redis-"+letter)), append(p.quorum, start("quorum-"+letter))
	}
	p.addresses = strings.NewReplacer(pairs...)
	p.init = p.workload(t, "quorum-init", newPorts(t))
	p.initTree = unpackTree(t, p.init)
	return p
}

func (p *sidecarProject) workload(t *testing.T, service string, ports *renumber) workload {
	t.Helper()
	w := composed(t, p.Project, service, func(text string) string { return p.addresses.Replace(ports.in(text)) })
	for name, value := range w.env {
		w.env[name] = p.addresses.Replace(value)
	}
	return w
}

// initialise runs the service quorum-init, with its own arguments unless there are others, and checks its exit code and output.
func (p *sidecarProject) initialise(t *testing.T, wantCode int, want string, args ...string) {
	t.Helper()
	if len(args) == 0 {
		args = p.init.args
	}
	c := run(t, p.initTree, p.init, args...)
	if code := c.wait(t, testTimeout); code != wantCode || !strings.Contains(c.said(), want) {
		t.Fatalf("quorum-init returns %d, want %d and %q: %s", code, wantCode, want, c.said())
	}
}

func (p *sidecarProject) startSidecar(t *testing.T, service string) *host {
	t.Helper()
	ports := newPorts(t)
	return startHost(t, "127.0.0.1", p.workload(t, service, ports), ports, "")
}

// startApplication starts an application's script with its sidecar, and returns the file with its output.
func (p *sidecarProject) startApplication(t *testing.T, service string) string {
	t.Helper()
	s := p.Services[service]
	name := strings.TrimSuffix(strings.TrimPrefix(*s.Environment["REDIS_URL"], "redis://"), ":6380")
	sidecar := p.startSidecar(t, name)
	out, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	script := exec.CommandContext(t.Context(), s.Command[0], s.Command[1:]...)
	script.Env, script.Stdout = append(os.Environ(), "REDIS_URL=redis://"+sidecar.addr("6380")), out
	script.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	script.Cancel = func() error { return syscall.Kill(-script.Process.Pid, syscall.SIGKILL) }
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = script.Wait() }) // killed
	return out.Name()
}

// awaitOutput waits until a file has three more matches of a pattern.
func awaitOutput(t *testing.T, file, pattern string) {
	t.Helper()
	count := func() int { return len(regexp.MustCompile(pattern).FindAllString(read(t, file), -1)) }
	want := count() + 3
	until(t, "the application prints "+pattern, func() error {
		if count() < want {
			return fmt.Errorf("it has printed:\n%s", read(t, file))
		}
		return nil
	})
}

func TestApplicationsInTheComposeFileOutliveTheirServers(t *testing.T) {
	tier.Long(t)
	const drawn, cached = `invoice \d+,`, `invoice \d+, cached: OK`
	p := startSidecarProject(t)
	p.initialise(t, 0, "is initialised: ")
	first := p.startApplication(t, "app-1")
	awaitOutput(t, first, cached)

	p.cache[1].Kill()
	p.quorum[1].Kill()
	awaitOutput(t, first, cached)

	p.cache[0].Kill()
	p.cache[2].Kill()
	p.initialise(t, 0, "initialised already")
	second := p.startApplication(t, "app-2")
	awaitOutput(t, second, drawn)

	seen := map[string]bool{}
	for _, invoice := range regexp.MustCompile(drawn).FindAllString(read(t, first)+read(t, second), -1) {
		if seen[invoice] {
			t.Errorf("%s comes twice", invoice)
		}
		seen[invoice] = true
	}
}

func TestComposeFileRefusesAWipedQuorumAndNamesTheWayOut(t *testing.T) {
	p := startSidecarProject(t)
	p.initialise(t, 0, "is initialised: ")
	for _, s := range p.quorum {
		if _, err := s.Do("FLUSHALL"); err != nil {
			t.Fatal(err)
		}
	}
	p.initialise(t, 1, "ringmain quorum init safe")
	p.initialise(t, 0, "locks can be acquired in", "quorum", "init", "safe")
	p.initialise(t, 0, "initialised already")
}

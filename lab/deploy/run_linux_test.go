package deploy

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestImageInTheComposeFileServesAndPassesItsHealthChecks(t *testing.T) {
	project := startSidecarProject(t)
	project.initialise(t, 0, "is initialised: ")
	sidecar := project.startSidecar(t, "ringmain")
	sidecar.serves(t, "at the start", "")
	ports, servers, w, tree, c := sidecar.ports, project.cache, sidecar.w, sidecar.tree, sidecar.contained
	if _, err := command(t, nil, "redis-cli", "-p", ports.port["6380"], "FLUSHDB"); err != nil {
		t.Fatal(err)
	}
	c.eventually(t, "it is ready", testTimeout, func() error { return get(ports.addr("9381"), "/readyz", nil) })
	c.checkIsolation(t, w)
	serves(t, ports.addr("6380"), servers)

	shipped := mustImage(t).config.Config.Healthcheck
	for name, test := range map[string][]string{
		"image": shipped.Test, "compose": project.Services["ringmain"].HealthCheck.Test,
	} {
		if len(test) < 2 || test[0] != "CMD" || test[1] != "/ringmain" {
			t.Fatalf("the health check of the %s is %q, which the image does not support", name, test)
		}
		if code := run(t, tree, w, test[2:]...).wait(t, testTimeout); code != 0 {
			t.Errorf("the health check of the %s returns %d", name, code)
		}
	}
	ends(t, c, w)
	if code := run(t, tree, w, shipped.Test[2:]...).wait(t, testTimeout); code != 1 {
		t.Errorf("the health check of a stopped process returns %d, want 1", code)
	}
}

func TestSidecarInTheManifestsServesTheApplicationAndPassesItsProbes(t *testing.T) {
	ports := newPorts(t)
	c := kubernetes(t, ports.in)
	w := c.workload(t)
	servers, env := startRedis(t, "requirepass", c.secret.StringData["redis-password"])
	w.env = env
	process := run(t, unpackTree(t, w), w, w.args...)
	for name, p := range probes(c.sidecar(t)) {
		within := time.Duration(p.InitialDelaySeconds+p.PeriodSeconds*p.FailureThreshold) * time.Second
		process.eventually(t, name+" probe", max(within, testTimeout), func() error { return ask(p, ports) })
	}
	process.checkIsolation(t, w)
	serves(t, ports.addr("6380"), servers)
	if out := process.said(); strings.Contains(out, `"level":"WARN"`) || strings.Contains(out, `"level":"ERROR"`) {
		t.Errorf("the log has warnings:\n%s", out)
	}

	// The application in the manifests increments a counter forever. The first line of its output is enough for this
	// test.
	box := c.deployment.Spec.Template.Spec.Containers[0]
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	application := exec.CommandContext(ctx, box.Command[0], slices.Concat(box.Command[1:], box.Args)...)
	out, err := application.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := application.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if line != "1\n" {
		t.Errorf("the application says %q (%v)", line, err)
	}
	cancel()
	_ = application.Wait() // killed
	ends(t, process, w)
}

func TestProgramUsesTheMemoryLimitOfTheContainer(t *testing.T) {
	ports := newPorts(t)
	w := startSidecarProject(t).workload(t, "ringmain", ports)
	w.files["/proc/self/cgroup"] = "0::/\n"
	w.files["/sys/fs/cgroup/memory.max"] = fmt.Sprintln(w.memory)
	c := run(t, unpackTree(t, w), w, w.args...)
	c.eventually(t, "the metrics are served", testTimeout, func() error {
		return get(ports.addr("9381"), "/metrics", func(body string) error {
			for line := range strings.Lines(body) {
				var got float64
				if _, err := fmt.Sscanf(line, "go_gc_gomemlimit_bytes %g", &got); err == nil {
					if want := float64(w.memory - w.memory/10); got != want { // Go may use nine tenths of the container's memory
						t.Errorf("the limit of Go's memory is %.0f, want %.0f", got, want)
					}
					return nil
				}
			}
			return fmt.Errorf("no go_gc_gomemlimit_bytes in\n%s", body)
		})
	})
}

// serves uses the program at addr with redis-cli, and checks that the keys are spread over the servers.
func serves(t *testing.T, addr string, servers []*redistest.Server) {
	t.Helper()
	host, port, _ := strings.Cut(addr, ":")
	cli := func(args ...string) string {
		out, err := command(t, nil, "redis-cli", append([]string{"-h", host, "-p", port}, args...)...)
		if err != nil {
			t.Error(err)
		}
		return strings.TrimSpace(out)
	}
	const keys = 30
	for i := range keys {
		key := fmt.Sprintf("key:%d", i)
		if got := cli("SET", key, "value of "+key); got != "OK" {
			t.Fatalf("SET %s: %s", key, got)
		}
		if got := cli("GET", key); got != "value of "+key {
			t.Fatalf("GET %s: %s", key, got)
		}
	}
	if got := cli("DBSIZE"); got != fmt.Sprint(keys) {
		t.Errorf("DBSIZE: %s, want %d", got, keys)
	}
	for _, s := range servers {
		n, err := s.Client().DBSize(t.Context()).Result()
		if err != nil || n == 0 || n == keys {
			t.Errorf("server %s has %d of %d keys (%v)", s.Addr(), n, keys, err)
		}
	}
}

// ends sends SIGTERM to the program, as a container runtime does. It checks that the program ends with exit code 0, and in
// `make torture` also that it ends within the container's grace period.
func ends(t *testing.T, c *contained, w workload) {
	t.Helper()
	within := w.stop
	if !tier.IsTorture() {
		within += testTimeout
	}
	if err := syscall.Kill(c.pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := c.wait(t, within); code != 0 {
		t.Errorf("exit code after SIGTERM: %d, want 0", code)
	}
}

// ask runs a probe as the kubelet does.
func ask(p *corev1.Probe, ports *renumber) error {
	return get(ports.addr("9381"), p.HTTPGet.Path, nil)
}

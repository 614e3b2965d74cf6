// Package deploy tests the files for running Ringmain in production: packages, a container image, Kubernetes manifests, a Helm
// chart, compose files and a systemd unit. It checks these files, and runs the program as they describe.
//
// The tests run in the folder of these files: deploy, in the root of the repository.
package deploy

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// testTimeout limits how long a test waits for something that normally happens soon. Only a failing test waits so
// long.
const testTimeout = 2 * time.Minute

// root is the root of the repository.
const root = ".."

// scratch is a folder that tests share during the test run.
var scratch string

func TestMain(m *testing.M) {
	if !tier.IsAll() {
		fmt.Println("these tests need root and tools for packages: run `make test-area AREA=deployment`, or set RINGMAIN_ALL=1")
		return
	}
	dir, err := os.MkdirTemp("", "ringmain-deploy-")
	if err == nil {
		err = os.Chdir("../../deploy")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	scratch = dir
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// workload is a container as a manifest describes it.
type workload struct {
	args     []string // for the image's entry point
	env      map[string]string
	files    map[string]string // the texts of the mounted files, by absolute path
	folders  []string          // volumes for data, which the program can write to
	uid, gid uint32
	readOnly bool          // whether the root file system is read-only
	stop     time.Duration // time from SIGTERM to SIGKILL
	memory   int64         // bytes
}

// configFile returns the text of the file that the flag --config names.
func (w *workload) configFile(t *testing.T) string {
	t.Helper()
	for i, a := range w.args {
		if a != "--config" || i+1 == len(w.args) {
			continue
		}
		if text, ok := w.files[w.args[i+1]]; ok {
			return text
		}
		t.Fatalf("%s is not mounted, only %v", w.args[i+1], w.files)
	}
	t.Fatalf("no --config among %q", w.args)
	return ""
}

// command runs a program until it ends. The timeout is long enough to compile everything.
func command(t *testing.T, env []string, name string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env, cmd.WaitDelay = append(os.Environ(), env...), time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%s", name, args, err, out)
	}
	return string(out), err
}

func read(t *testing.T, elements ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elements...))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// renumber replaces the ports in the shipped files with free ones, so that tests do not conflict with other
// programs on the machine.
type renumber struct {
	replacer *strings.Replacer
	port     map[string]string
}

// newPorts chooses a free port for each port in the shipped files.
func newPorts(t *testing.T) *renumber {
	t.Helper()
	r := &renumber{port: map[string]string{}}
	var pairs []string
	for _, shipped := range []string{"6380", "7390", "9380", "9381"} {
		l := listenBelow(t)
		defer l.Close() // all listeners stay open until the last port is chosen, so that no port is chosen twice
		_, r.port[shipped], _ = net.SplitHostPort(l.Addr().String())
		pairs = append(pairs, shipped, r.port[shipped])
	}
	r.replacer = strings.NewReplacer(pairs...)
	return r
}

// listenBelow listens on a port below the range from which operating systems and other tests choose free ports. So
// after the test has closed the listener, no other program takes the port before Ringmain listens on it.
func listenBelow(t *testing.T) net.Listener {
	t.Helper()
	const first, last = 11_100, 12_000 // the fixtures of stored data have those from 10,000 on
	var err error
	for range 100 {
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first+rand.IntN(last-first))); err == nil {
			return l
		}
	}
	t.Fatal(err)
	return nil
}

func (r *renumber) in(text string) string { return r.replacer.Replace(text) }

// on returns a function that replaces two things in a text: the ports from the shipped files, and the addresses that a
// program listens on, which become ip. So several programs can use the same ports without network namespaces.
func (r *renumber) on(ip string) func(string) string {
	hosts := strings.NewReplacer("0.0.0.0", ip, "127.0.0.1", ip, `address: ":`, `address: "`+ip+":", "address=:", "address="+ip+":")
	return func(text string) string { return r.in(hosts.Replace(text)) }
}

// addr returns the address with the free port that replaces a port from the shipped files.
func (r *renumber) addr(shipped string) string { return "127.0.0.1:" + r.port[shipped] }

// startRedis starts the three servers of the manifests, and returns the environment variables with their addresses.
func startRedis(t *testing.T, options ...string) (servers []*redistest.Server, env map[string]string) {
	t.Helper()
	env = map[string]string{}
	for _, name := range []string{"REDIS_A", "REDIS_B", "REDIS_C"} {
		s := redistest.Start(t, options...)
		servers = append(servers, s)
		env[name] = s.Addr()
	}
	return servers, env
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// get returns an error unless the status is 200 and check accepts the body. If check is nil, any body is accepted.
func get(addr, path string, check func(string) error) error {
	client := &http.Client{Timeout: testTimeout / 4, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + addr + path)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, 4<<20))
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", path, response.Status, body)
	}
	if check == nil {
		return nil
	}
	return check(string(body))
}

package integration

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// demoLimit is how long the whole demo may take on a busy machine.
const demoLimit = 8 * time.Minute

// demoRun is a process of `ringmain demo`.
type demoRun struct {
	t       *testing.T
	command *exec.Cmd
	// home is its working directory, and temp its folder for temporary files.
	home, temp string
	pids       string   // a file in which each server notes its process
	end        *os.File // the test's end of the terminal or pipe
	output     *logBuffer
	ended      chan struct{} // closed when the process has ended, and its output is read
}

// demoClutter is in the demo's working directory, and must neither matter nor change.
var demoClutter = []string{"config.yaml", "dump.rdb"}

// newDemo prepares a demo among settings that it must ignore. before is a line of shell that precedes the start of each server.
func newDemo(t *testing.T, wait, before string) *demoRun {
	t.Helper()
	bin := t.TempDir()
	d := &demoRun{t: t, home: t.TempDir(), temp: t.TempDir(), pids: filepath.Join(bin, "pids"), output: &logBuffer{}, ended: make(chan struct{})}
	name, _ := redistest.ServerPath()
	server, err := exec.LookPath(name)
	succeed(t, err)
	script := fmt.Sprintf("#!/bin/sh\npids='%s'\nif [ \"$1\" != --version ]; then\n%s\necho $$ >>\"$pids\"\nfi\nexec '%s' \"$@\"\n", d.pids, before, server)
	succeed(t, os.WriteFile(d.pids, nil, 0o600))
	syscall.ForkLock.RLock() // a child of a parallel test that holds the file open would prevent its execution
	err = os.WriteFile(filepath.Join(bin, "redis-server"), []byte(script), 0o700)
	syscall.ForkLock.RUnlock()
	succeed(t, err)
	for _, name := range demoClutter {
		succeed(t, os.WriteFile(filepath.Join(d.home, name), []byte("{not valid"), 0o600))
	}
	d.command = exec.Command(currentProgram(t), "demo", "--wait", wait)
	d.command.Dir = d.home
	d.command.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "TMPDIR="+d.temp, "RINGMAIN_NODES="+redistest.FreeAddress(t),
		"RINGMAIN_LISTEN=nonsense", "RINGMAIN_ADMIN=nonsense", "RINGMAIN_CLIENT_PASSWORD=secret", "RINGMAIN_DATA="+filepath.Join(d.home, "data"))
	return d
}

// inTerminal starts the demo in a terminal.
func (d *demoRun) inTerminal() *demoRun {
	d.t.Helper()
	terminal, err := pty.Start(d.command)
	succeed(d.t, err)
	// With a descriptor that does not block, Close interrupts a read.
	fd, _, errno := syscall.Syscall(syscall.SYS_FCNTL, terminal.Fd(), syscall.F_DUPFD_CLOEXEC, 0)
	if errno != 0 {
		d.t.Fatal(errno)
	}
	succeed(d.t, syscall.SetNonblock(int(fd), true))
	succeed(d.t, terminal.Close())
	return d.follow(os.NewFile(fd, "terminal"))
}

// inPipe starts the demo without a terminal.
func (d *demoRun) inPipe() *demoRun {
	d.t.Helper()
	r, w, err := os.Pipe()
	succeed(d.t, err)
	defer w.Close()
	d.command.Stdout, d.command.Stderr = w, w
	succeed(d.t, d.command.Start())
	return d.follow(r)
}

func (d *demoRun) follow(end *os.File) *demoRun {
	d.end = end
	go func() {
		defer close(d.ended)
		_, _ = io.Copy(d.output, end) // a terminal ends with an error
		_ = d.command.Wait()          // see exits
	}()
	d.t.Cleanup(func() {
		_ = d.command.Process.Kill() // usually, it has ended
		_ = end.Close()
		<-d.ended
		if d.t.Failed() {
			d.t.Logf("the demo has printed:\n%s", regexp.MustCompile(`\r[^\n]*\r([^\n])`).ReplaceAllString(d.output.String(), "$1"))
		}
	})
	return d
}

// shows waits until the output matches a pattern, and returns the last group of the match.
func (d *demoRun) shows(pattern string) string {
	d.t.Helper()
	wanted, limit := regexp.MustCompile(pattern), time.After(demoLimit)
	for isOver := false; ; {
		if match := wanted.FindStringSubmatch(d.output.String()); match != nil {
			return match[len(match)-1]
		}
		if isOver {
			d.t.Fatalf("the demo does not print %s", pattern)
		}
		select {
		case <-d.ended:
			isOver = true
		case <-limit:
			isOver = true
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// count is shows for a number.
func (d *demoRun) count(pattern string) int {
	d.t.Helper()
	n, err := strconv.Atoi(strings.ReplaceAll(d.shows(pattern), ",", ""))
	succeed(d.t, err)
	return n
}

func (d *demoRun) types(keys string) {
	d.t.Helper()
	_, err := d.end.WriteString(keys)
	succeed(d.t, err)
}

// servers returns how many servers the demo has started, and how many of them run.
func (d *demoRun) servers() (started, running int) {
	d.t.Helper()
	pids, err := os.ReadFile(d.pids)
	succeed(d.t, err)
	for pid := range strings.FieldsSeq(string(pids)) {
		started++
		if stat, err := os.ReadFile("/proc/" + pid + "/stat"); err == nil && !strings.Contains(string(stat), ") Z ") {
			running++
		}
	}
	return started, running
}

// exits waits for the end of the demo, and checks its exit code, which is -1 after SIGKILL, and that nothing is left.
func (d *demoRun) exits(code int) {
	d.t.Helper()
	select {
	case <-d.ended:
	case <-time.After(demoLimit):
		d.t.Fatal("the demo does not end")
	}
	if got := d.command.ProcessState.ExitCode(); got != code {
		d.t.Errorf("exit code %d, want %d", got, code)
	}
	if code == -1 {
		eventually(d.t, "the kernel has ended the servers", func() bool { _, running := d.servers(); return running == 0 })
	}
	if started, running := d.servers(); started == 0 || running > 0 {
		d.t.Errorf("%d of %d servers still run", running, started)
	}
	for folder, want := range map[string]int{d.temp: 0, d.home: len(demoClutter)} {
		if files, err := os.ReadDir(folder); err != nil || len(files) != want {
			d.t.Errorf("%s has %v, %v", folder, files, err)
		}
	}
}

func TestDemoRunsByItselfAndLosesNothing(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	d := newDemo(t, "200ms", "").inPipe()
	d.exits(0)
	if copied := d.count(`has copied ([\d,]+) keys`); copied < 25_000 {
		t.Errorf("%d keys have moved, want a third of all", copied)
	}
	if killed := d.shows(`(127\S+), is killed`); killed == d.shows(`(127\S+), has taken over`) {
		t.Errorf("%s has taken over from itself", killed)
	}
	read, writes := d.count(`all ([\d,]+) keys were read`), d.count(`Acknowledged writes +([\d,]+)`)
	if lost := d.count(`Lost writes +([\d,]+)`); read != 100_000 || writes <= read || lost != 0 {
		t.Errorf("%d keys were read, and %d of %d writes are lost", read, lost, writes)
	}
	d.shows(`Longest pause +[1-9][\d.]* m?s`)
	if strings.ContainsAny(d.output.String(), "\r\x1b") || d.output.contains("Press Enter") {
		t.Error("the output is meant for a terminal")
	}
}

func TestSidecarDemoOutlivesAServerOfEachKind(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Quiet)
	t.Parallel()
	d := newDemo(t, "200ms", "")
	d.command.Args = append(d.command.Args, "sidecars")
	d.inPipe().exits(0)
	if started, _ := d.servers(); started < 8 {
		t.Errorf("%d servers have started, want six and two that return", started)
	}
	for row, isZero := range map[string]bool{
		"Reads of the cache": false, "Forgotten values": false, "Locks granted": false, "Numbers drawn": false,
		"Rate limiter's scripts": false, "Counted twice": true,
		"Old or wrong values": true, "Second holders": true, "Repeated numbers": true,
		`Old or wrong values.*\n +Failed commands`: true,
	} {
		if n := d.count(row + ` +([\d,]+)`); (n == 0) != isZero {
			t.Errorf("%s: %d", row, n)
		}
	}
	d.shows(`Longest wait +[1-9][\d.]* m?s`)
}

func TestDemoFollowsEnterAndFailsIfKeysAreLost(t *testing.T) {
	tier.Variant(t, "further faults")
	t.Parallel()
	d := newDemo(t, "1h", "").inTerminal()
	d.shows("Press Enter to add a server")
	page, err := http.Get(d.shows(`dashboard: +(http://127\.0\.0\.1:\d+/)`))
	succeed(t, err)
	succeed(t, page.Body.Close())
	if page.StatusCode != http.StatusOK {
		t.Errorf("the dashboard answers %s", page.Status)
	}
	w := dial(t, "127.0.0.1:"+d.shows(`-cli .*-p (\d+) SET greeting hello`))
	expect(t, "SET", w.do("SET", "greeting", "hello"), "+OK\r\n")
	const deleted = 100 // a client that is between its read and its write of a key replaces it unseen
	command := []string{"DEL"}
	for i := range deleted {
		command = append(command, fmt.Sprint("demo:", i))
	}
	expect(t, "DEL", w.do(command...), fmt.Sprintf(":%d\r\n", deleted))
	d.types("\n")
	d.shows("Press Enter to kill a primary")
	d.types("\n")
	d.shows("Press Enter to check all keys")
	if started, running := d.servers(); started < 6 || running != 5 {
		t.Errorf("%d of %d servers run, want all but the killed one", running, started)
	}
	d.types("\n")
	d.exits(1)
	if lost := d.count(`Lost writes +([\d,]+)`); lost == 0 || lost > deleted {
		t.Errorf("%d writes are lost, but %d keys were deleted", lost, deleted)
	}
	d.shows("the check has failed")
}

func TestDemoLeavesNothingBehind(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("Ctrl-C during the move", func(t *testing.T) {
		d := newDemo(t, "1h", "").inTerminal()
		d.shows("Press Enter to add a server")
		d.types("\n")
		d.shows(`\[[#.]+\]|Press Enter to kill`)
		d.types("\x03")
		d.exits(1)
		d.shows("stopped before the end")
	})
	t.Run("SIGTERM during the start", func(t *testing.T) {
		d := newDemo(t, "1h", "").inPipe()
		d.shows("node a:")
		succeed(t, d.command.Process.Signal(syscall.SIGTERM))
		d.exits(1)
		d.shows("stopped before the end")
	})
	t.Run("SIGKILL", func(t *testing.T) {
		d := newDemo(t, "1h", "").inPipe()
		d.shows("node b:")
		succeed(t, d.command.Process.Kill())
		d.exits(-1)
	})
	t.Run("a closed terminal", func(t *testing.T) {
		d := newDemo(t, "1h", "").inTerminal()
		d.shows("Press Enter to add a server")
		succeed(t, d.end.Close())
		d.exits(1)
	})
	t.Run("a closed pipe", func(t *testing.T) {
		d := newDemo(t, "1s", `until [ -e "$pids.go" ]; do sleep 0.05; done`).inPipe()
		d.shows("Their servers are")
		succeed(t, d.end.Close())
		succeed(t, os.WriteFile(d.pids+".go", nil, 0o600))
		d.exits(1)
	})
	t.Run("a server that does not start", func(t *testing.T) {
		d := newDemo(t, "1h", `[ "$(wc -l <"$pids")" -lt 3 ] || { echo out of luck; exit 3; }`).inPipe()
		d.exits(1)
		d.shows(`redis-server does not start: exit status 3\nout of luck`)
	})
}

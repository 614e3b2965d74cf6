package integration

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
)

// commandRun is a running command of the program, in a folder for temporary files of its own.
type commandRun struct {
	t       *testing.T
	command *exec.Cmd
	output  *logBuffer
	temp    string
	ended   chan struct{}
}

// begin starts a command. A restore gets the tests' server program, through a script that notes each process in the file pids.
func (d *deployed) begin(args ...string) *commandRun {
	d.t.Helper()
	return d.beginWith(nil, nil, args...)
}

// beginWith is begin with other standard streams, unless they are nil.
func (d *deployed) beginWith(stdin io.Reader, stdout io.Writer, args ...string) *commandRun {
	t := d.t
	t.Helper()
	r := &commandRun{t: t, output: &logBuffer{}, temp: t.TempDir(), ended: make(chan struct{})}
	if args[0] == "restore" {
		args = append([]string{"restore", "--server", r.notingServer("")}, args[1:]...)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.command = exec.CommandContext(ctx, currentProgram(t), append(args, "--config", d.file)...)
	r.command.Env = append(os.Environ(), "TMPDIR="+r.temp)
	r.command.Stdin, r.command.Stdout, r.command.Stderr = stdin, cmp.Or(stdout, io.Writer(r.output)), r.output
	succeed(t, r.command.Start())
	go func() {
		_ = r.command.Wait() // ProcessState has the result
		close(r.ended)
	}()
	t.Cleanup(func() {
		cancel()
		<-r.ended
	})
	return r
}

// notingServer returns the path of such a script. before is a line of shell that precedes the start of the server.
func (r *commandRun) notingServer(before string) string {
	name, _ := redistest.ServerPath()
	server, err := exec.LookPath(name)
	succeed(r.t, err)
	path := filepath.Join(r.temp, "server")
	script := fmt.Sprintf("#!/bin/sh\npids='%s/pids'\necho $$ >>\"$pids\"\n%s\nexec '%s' \"$@\"\n", r.temp, before, server)
	syscall.ForkLock.RLock() // a child of a parallel test that holds the file open would prevent its execution
	defer syscall.ForkLock.RUnlock()
	succeed(r.t, os.WriteFile(path, []byte(script), 0o700))
	return path
}

// says waits until the output has a text.
func (r *commandRun) says(text string) {
	r.t.Helper()
	if !happens(2*testTimeout, func() bool { return strings.Contains(r.output.String(), text) }) {
		r.t.Fatalf("want %q in:\n%s", text, r.output)
	}
}

// ends waits for the command's end, and checks its exit code, its output, and that it has left no server and no temporary file.
func (r *commandRun) ends(code int, texts ...string) {
	t := r.t
	t.Helper()
	<-r.ended
	if got := r.command.ProcessState.ExitCode(); got != code {
		t.Fatalf("%v ends with %d, want %d:\n%s", r.command.Args[1:], got, code, r.output)
	}
	for _, text := range texts {
		if !strings.Contains(r.output.String(), text) {
			t.Fatalf("%v: want %q in:\n%s", r.command.Args[1:], text, r.output)
		}
	}
	if left := r.servers(); len(left) > 0 {
		t.Errorf("the servers %v are left", left)
	}
	if left, _ := filepath.Glob(filepath.Join(r.temp, "ringmain*")); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

// servers returns the processes of a restore's servers that still run.
func (r *commandRun) servers() (running []int) {
	pids, _ := os.ReadFile(filepath.Join(r.temp, "pids")) // it need not have started any
	for digits := range strings.FieldsSeq(string(pids)) {
		pid, err := strconv.Atoi(digits)
		succeed(r.t, err)
		if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil && !strings.Contains(string(stat), ") Z ") {
			running = append(running, pid)
		}
	}
	return running
}

// backUp makes a backup, and returns its folder.
func (d *deployed) backUp() string {
	d.t.Helper()
	dir := filepath.Join(d.t.TempDir(), "backup")
	d.begin("backup", dir).ends(0, "is saved in "+dir)
	return dir
}

// delaySnapshots makes servers wait an hour before they begin a snapshot for a backup, until resume is called.
func delaySnapshots(t *testing.T, list ...*redistest.Server) (resume func()) {
	set := func(seconds int) {
		for _, s := range list {
			if s.Pid() != 0 {
				execute(t, s, "CONFIG", "SET", "repl-diskless-sync-delay", seconds)
			}
		}
	}
	set(3600)
	return func() { set(0) }
}

// awaitBackupOn waits until a backup has asked a server for its snapshot.
func awaitBackupOn(t *testing.T, s *redistest.Server) {
	t.Helper()
	eventually(t, "the backup waits for a snapshot", func() bool {
		for _, r := range serverinfo.Info(execute(t, s, "INFO", "replication").(string)).Replicas() {
			if r.IsTool() {
				return true
			}
		}
		return false
	})
}

// expectRestored checks that a backup has all keys of storePlain, by a restore into a new pool.
func expectRestored(t *testing.T, dir string) {
	t.Helper()
	list := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(list...))
	p.begin("restore", dir, "--yes").ends(0, fmt.Sprintf("Restored %d keys", plainKeys))
	expectPlain(t, p.Addr(), list...)
}

func expectAbsent(t *testing.T, path string) {
	t.Helper()
	if entries, err := os.ReadDir(path); !os.IsNotExist(err) {
		t.Errorf("%s is left, with %v, %v", path, entries, err)
	}
}

// residentKiB returns the resident memory of a process, or 0 if it has ended.
func residentKiB(pid int) (kib int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	_, _ = fmt.Sscan(rest, &kib)
	return kib
}

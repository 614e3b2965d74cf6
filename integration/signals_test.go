package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// The log goes to a pipe that nobody reads any more, and SIGHUP says that the terminal was closed.
func TestProcessServesAfterItsLogAndTerminalAreClosed(t *testing.T) {
	socket := filepath.Join(redistest.SocketDir(t), "ringmain.sock")
	cmd := startWithClosedLog(t, socket)
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	defer func() { _ = cmd.Process.Kill() }()
	ask := func() string {
		out, _ := exec.Command("redis-cli", "-s", socket, "PING").Output()
		return string(out)
	}
	eventually(t, "it serves", func() bool { return ask() == "PONG\n" })
	succeed(t, cmd.Process.Signal(syscall.SIGHUP))
	expect(t, "PING", ask(), "PONG\n")
	succeed(t, cmd.Process.Signal(syscall.SIGTERM))
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("it ended with %v", err)
		}
	case <-time.After(testTimeout):
		t.Error("it does not end")
	}
}

// startWithClosedLog starts a process that listens on a Unix socket. Its log goes to a pipe without a reader.
func startWithClosedLog(t *testing.T, socket string) *exec.Cmd {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	file := filepath.Join(t.TempDir(), "config.yaml")
	text := fmt.Sprintf("listeners: [{address: 'unix:%s'}]\nadmin: {address: ''}\nlog: {level: debug}\npools: {main: {embedded: 1}}\n", socket)
	succeed(t, os.WriteFile(file, []byte(text), 0o600))
	reader, writer, err := os.Pipe()
	succeed(t, err)
	cmd := exec.Command(path, "serve", "--config", file)
	cmd.Stderr = writer
	succeed(t, cmd.Start())
	_, _ = writer.Close(), reader.Close()
	return cmd
}

//go:build unix

package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/cli"
)

// newPipe returns the path of a named pipe without a writer.
func newPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// begin runs a command line in the background. The channel gets the exit code.
func begin(ctx context.Context, stderr io.Writer, args ...string) <-chan int {
	ended := make(chan int, 1)
	go func() { ended <- run(ctx, context.Background(), args, io.Discard, stderr) }()
	return ended
}

// awaitText waits until the log has a line with both texts.
func awaitText(t *testing.T, l *log, text, other string) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); <-tick.C {
		for line := range strings.Lines(l.String()) {
			if strings.Contains(line, text) && strings.Contains(line, other) {
				return
			}
		}
	}
	t.Fatalf("no line has %q and %q:\n%s", text, other, l)
}

func signalSelf(t *testing.T, s syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(os.Getpid(), s); err != nil {
		t.Fatal(err)
	}
}

func TestServeReadsAPipeOnceAndRefusesToReadItAgain(t *testing.T) {
	path, stderr := newPipe(t), &log{}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := begin(ctx, stderr, "serve", "--watch", "--config", path)
	if err := os.WriteFile(path, []byte("listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: ''}\npools: {main: {embedded: 1}}\n"), 0); err != nil {
		t.Fatal(err)
	}
	addressIn(t, stderr, ended)
	const advice = "give --config a regular file"
	awaitText(t, stderr, "--watch has no effect", advice)
	signalSelf(t, syscall.SIGHUP)
	awaitText(t, stderr, "not reloaded", advice)
	signalSelf(t, syscall.SIGUSR2)
	awaitText(t, stderr, "upgrade", advice)
	if cancel(); <-ended != cli.ExitOK {
		t.Errorf("serve has failed:\n%s", stderr)
	}
}

func TestASignalEndsTheWaitForAPipe(t *testing.T) {
	ctx, _, stop := interrupts()
	defer stop()
	path, stderr := newPipe(t), &log{}
	ended := begin(ctx, stderr, "check", "--config", path)
	writer, err := os.OpenFile(path, os.O_WRONLY, 0) // returns when the command has opened the pipe
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	signalSelf(t, syscall.SIGTERM)
	awaitText(t, stderr, "stopped while waiting", path)
	if code := <-ended; code != cli.ExitError {
		t.Errorf("exit code %d", code)
	}
}

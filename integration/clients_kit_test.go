package integration

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
)

// clientTarget is what a client library is tested against.
type clientTarget struct {
	*redistest.Server                     // what the client connects to, unless inside is set
	inside            *ringmain           // a Ringmain in the test's process; nil: there is none
	sharded           bool                // it is a Ringmain whose keys are on several servers
	nodes             []*redistest.Server // the servers that hold the keys
	// operator changes or restarts the servers for the verb operate. It may be nil for programs that do not ask.
	operator func(ctx context.Context, operation string) error
}

// push appends to a list once a client is blocked.
func (x clientTarget) push(ctx context.Context, key, value string) error {
	err := repeatedly(ctx, func() (bool, error) {
		for _, n := range x.nodes {
			info, err := n.Client().Info(ctx, "clients").Result()
			if err != nil || !strings.Contains(info, "blocked_clients:0\r\n") {
				return true, err
			}
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("no client is blocked: %w", err)
	}
	_, err = x.Do("RPUSH", key, value)
	return err
}

// publish publishes a message once a client is subscribed to the channel.
func (x clientTarget) publish(ctx context.Context, channel, message string) error {
	return x.publishOnce(ctx, channel, message, func(c redis.Cmdable) (int64, error) {
		n, err := c.PubSubNumSub(ctx, channel).Result()
		return n[channel], err
	})
}

// publishMatching publishes a message once a client is subscribed to a pattern.
func (x clientTarget) publishMatching(ctx context.Context, channel, message string) error {
	return x.publishOnce(ctx, channel, message, func(c redis.Cmdable) (int64, error) { return c.PubSubNumPat(ctx).Result() })
}

func (x clientTarget) publishOnce(ctx context.Context, channel, message string, listeners func(redis.Cmdable) (int64, error)) error {
	err := repeatedly(ctx, func() (bool, error) {
		n, err := listeners(x.Client())
		return n > 0, err
	})
	if err != nil {
		return fmt.Errorf("no client is subscribed to %s: %w", channel, err)
	}
	n, err := x.Client().Publish(ctx, channel, message).Result()
	if n == 0 && err == nil {
		// A subscriber that gets the message and leaves before the reply to PUBLISH is not counted. The program checks that it got it.
		if left, err := listeners(x.Client()); err != nil || left == 0 {
			return err
		}
	}
	if n != 1 && err == nil {
		return fmt.Errorf("%d clients got the message on %s, want 1", n, channel)
	}
	return err
}

// write sets an existing key directly on its server, not through Ringmain.
func (x clientTarget) write(_ context.Context, key, value string) error {
	for _, n := range x.nodes {
		if got, err := n.Do("SET", key, value, "XX"); got == "OK" || err != nil {
			return err
		}
	}
	return fmt.Errorf("no server has %s", key)
}

func (x clientTarget) address() string {
	if x.inside != nil {
		return x.inside.Addr()
	}
	return x.Addr()
}

func (x clientTarget) restart(context.Context, string, string) error { return x.Restart() }

func (x clientTarget) operate(ctx context.Context, operation, _ string) error {
	return x.operator(ctx, operation)
}

// kill closes all client connections.
func (x clientTarget) kill(context.Context, string, string) error {
	n, err := x.Do("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
	if n == int64(0) {
		return errors.New("no connection was killed")
	}
	return err
}

// clientVerbs are the actions that a client's program can request with the line "> VERB WORD WORD". If waits is true,
// the action happens in the background once the program is ready for it. Otherwise the program gets the line "done"
// on standard input when the action is finished.
var clientVerbs = map[string]struct {
	do    func(x clientTarget, ctx context.Context, a, b string) error
	waits bool
}{
	"push":    {clientTarget.push, true},
	"publish": {clientTarget.publish, true},
	"match":   {clientTarget.publishMatching, true},
	"write":   {clientTarget.write, false},
	"restart": {clientTarget.restart, false},
	"operate": {clientTarget.operate, false},
	"kill":    {clientTarget.kill, false},
}

// repeatedly waits until a condition is true or returns an error. Unlike eventually, it does not end the test, so any
// goroutine may call it.
func repeatedly(ctx context.Context, condition func() (bool, error)) error {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		if ok, err := condition(); ok || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// clientDeadline limits the time of a program for all its steps.
const clientDeadline = 2 * time.Minute

// try runs a client's program and reports every step that fails. The program's arguments are a host, a port,
// "sharded" or "whole", and the steps. For each step, the program writes one line, "ok STEP" or "FAIL STEP: reason". The
// environment variable NOSCRIPT tells the program the server's error for an unknown script.
func (x clientTarget) try(t *testing.T, program []string, steps []string) {
	t.Helper()
	host, port := hostPort(x.address())
	kind := "whole"
	if x.sharded {
		kind = "sharded"
	}
	ctx, cancel := context.WithTimeout(t.Context(), clientDeadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, program[0], slices.Concat(program[1:], []string{host, port, kind}, steps)...)
	said := &logBuffer{}
	cmd.Stderr, cmd.WaitDelay = said, time.Second
	if len(x.nodes) > 0 { // embedded servers have none; their programs do not check this error
		cmd.Env = append(os.Environ(), "NOSCRIPT="+noScript(t, x.nodes[0]))
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: run `make deps`", err)
	}
	done := x.serve(ctx, t, in, out)
	if err := cmd.Wait(); err != nil {
		t.Errorf("the program failed: %v (run `make deps` to install what it needs)\n%s", err, said)
	}
	if got, want := strings.Join(done, " "), strings.Join(steps, " "); got != want && !t.Failed() {
		t.Errorf("finished steps %q, want %q\n%s", got, want, said)
	}
}

// serve reads the program's output until it ends, carries out its requests, and returns the steps that succeeded.
func (x clientTarget) serve(ctx context.Context, t *testing.T, in io.Writer, out io.Reader) (done []string) {
	ctx, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	begin := time.Now()
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		words := append(strings.Fields(lines.Text()), "", "")
		verb, known := clientVerbs[words[1]]
		switch {
		case words[0] == "ok":
			t.Logf("%s: %v", words[1], time.Since(begin).Round(time.Millisecond))
			begin = time.Now()
			done = append(done, words[1])
		case words[0] != ">" || !known:
			t.Errorf("%s", lines.Text())
		case verb.waits:
			waiting.Go(func() {
				if err := verb.do(x, ctx, words[2], words[3]); err != nil && ctx.Err() == nil {
					t.Errorf("%s: %v", words[1], err)
				}
			})
		default:
			if err := verb.do(x, ctx, words[2], words[3]); err != nil {
				t.Errorf("%s: %v", words[1], err)
			}
			_, _ = io.WriteString(in, "done\n") // an error means that the program has ended, which is reported later
		}
	}
	cancel() // ends the actions that the program no longer waits for
	waiting.Wait()
	return done
}

// clientFile returns the path of a file below clients.
func clientFile(name string) string { return filepath.Join("clients", name) }

package integration

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// browserTimeout is testTimeout for Chromium, which takes long to start on a busy machine.
const browserTimeout = 4 * testTimeout

// devTools controls one page of a headless Chromium with the DevTools protocol: JSON messages on two pipes, each followed by a
// zero byte. One goroutine uses it.
type devTools struct {
	requests, replies *os.File
	reader            *bufio.Reader // of replies
	session           string        // of the page
	lastID            int
	// consoleErrors has the errors that the page has reported before the last reply.
	consoleErrors []string
}

// devToolsParams are the parameters of a method.
type devToolsParams map[string]any

// chromiumProgram prefers the build of Chromium without a user interface, which needs much less CPU time.
func chromiumProgram() string {
	if path, err := exec.LookPath("chromium-headless-shell"); err == nil {
		return path
	}
	return "chromium"
}

// startChromium opens an empty page in a browser that runs until the end of the test, and can only reach 127.0.0.1.
func startChromium(t testing.TB) *devTools {
	t.Helper()
	tier.All(t, "needs Chromium")
	input, requests, err := os.Pipe()
	succeed(t, err)
	replies, output, err := os.Pipe()
	succeed(t, err)
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(stop)
	cmd := exec.CommandContext(ctx, chromiumProgram(), "--headless", "--remote-debugging-pipe", "--user-data-dir="+t.TempDir(),
		"--no-startup-window", "--no-first-run", "--disable-gpu", "--disable-extensions", "--disable-sync", "--disable-quic",
		"--disable-background-networking", "--disable-component-update", "--no-proxy-server",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	var said bytes.Buffer // all of Chromium's processes inherit its pipe, so Wait waits for them, too
	cmd.Stderr, cmd.ExtraFiles, cmd.WaitDelay = &said, []*os.File{input, output}, browserTimeout
	cmd.Cancel = func() error { // unlike a kill, this lets Chromium remove its temporary files
		_, err := requests.WriteString(`{"id": 0, "method": "Browser.close"}` + "\x00")
		return errors.Join(err, requests.Close(), replies.Close())
	}
	if err := errors.Join(cmd.Start(), input.Close(), output.Close()); err != nil {
		t.Fatalf("%v: run `make deps`", err)
	}
	t.Cleanup(func() {
		stop()
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("log of Chromium:\n%s", &said)
		}
	})

	d := &devTools{requests: requests, replies: replies, reader: bufio.NewReader(replies)}
	var page struct{ TargetID, SessionID string }
	succeed(t, d.call("Target.createTarget", devToolsParams{"url": "about:blank"}, &page))
	succeed(t, d.call("Target.attachToTarget", devToolsParams{"targetId": page.TargetID, "flatten": true}, &page))
	d.session = page.SessionID
	succeed(t, d.call("Runtime.enable", nil, nil))
	succeed(t, d.call("Log.enable", nil, nil))
	return d
}

// devToolsMessage is a reply, or an event, which has no ID.
type devToolsMessage struct {
	ID            int
	Result, Error json.RawMessage

	Method string
	Params struct {
		Type  string
		Entry struct{ Level string }
	}
}

// isConsoleError reports whether the message is an event that the browser's console would show as an error.
func (m *devToolsMessage) isConsoleError() bool {
	return m.Method == "Runtime.exceptionThrown" ||
		m.Method == "Runtime.consoleAPICalled" && m.Params.Type == "error" ||
		m.Method == "Log.entryAdded" && m.Params.Entry.Level == "error"
}

// call calls a method, and decodes its reply into result, unless that is nil.
func (d *devTools) call(method string, params devToolsParams, result any) error {
	d.lastID++
	request, err := json.Marshal(struct {
		ID      int            `json:"id"`
		Session string         `json:"sessionId,omitempty"`
		Method  string         `json:"method"`
		Params  devToolsParams `json:"params,omitempty"`
	}{d.lastID, d.session, method, params})
	if err == nil {
		_, err = d.requests.Write(append(request, 0))
	}
	if err == nil {
		err = d.readReply(result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	return nil
}

// readReply reads messages up to the reply to the last request.
func (d *devTools) readReply(result any) error {
	if err := d.replies.SetReadDeadline(time.Now().Add(browserTimeout)); err != nil {
		return err
	}
	for {
		text, err := d.reader.ReadBytes(0)
		if err != nil {
			return err
		}
		text = text[:len(text)-1]
		var m devToolsMessage
		switch err := json.Unmarshal(text, &m); {
		case err != nil:
			return err
		case m.isConsoleError():
			d.consoleErrors = append(d.consoleErrors, string(text))
		case m.ID != d.lastID: // another event
		case m.Error != nil:
			return errors.New(string(m.Error))
		case result == nil:
			return nil
		default:
			return json.Unmarshal(m.Result, result)
		}
	}
}

// evaluate decodes the value of a JavaScript expression into value, a pointer. It waits for a promise. An exception is an error.
func (d *devTools) evaluate(expression string, value any) error {
	var reply struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	reply.Result.Value = value
	err := d.call("Runtime.evaluate", devToolsParams{"expression": expression, "returnByValue": true, "awaitPromise": true}, &reply)
	if err == nil && reply.ExceptionDetails != nil {
		return errors.New(string(reply.ExceptionDetails))
	}
	return err
}

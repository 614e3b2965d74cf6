package local

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
)

// newAsker returns a function like ask that always uses the same Answers and client.
func newAsker(t *testing.T, a *Answers) func(words string) string {
	client := &Client{ID: 9, Protocol: 2}
	return func(words string) string {
		t.Helper()
		var args [][]byte
		for _, w := range strings.Fields(words) {
			args = append(args, []byte(w))
		}
		call := Call{Command: command.Lookup(args), Args: args, Client: client, Session: testSession("id=9")}
		a.Answer(&call)
		return string(call.Out)
	}
}

// execution returns a command that took d and ended at a Unix time in seconds.
func execution(d time.Duration, at int64, words string) *Execution {
	var args [][]byte
	for _, w := range strings.Fields(words) {
		args = append(args, []byte(w))
	}
	return &Execution{Command: command.Lookup(args), Args: args, Took: d, Ended: time.Unix(at, 0), Client: "c:1", Name: "me"}
}

func TestShouldLogFollowsThresholds(t *testing.T) {
	a := testAnswers()
	a.Records = NewRecords(0, 0, 0)
	ask := newAsker(t, a)
	if a.Records.ShouldLog(time.Hour) {
		t.Error("commands are logged although the slow log has no room")
	}
	for _, step := range []struct {
		set  string
		took time.Duration
		want bool
	}{
		{"slowlog-max-len 5", 0, true}, {"slowlog-log-slower-than 100", 99 * time.Microsecond, false}, {"slowlog-log-slower-than 99", 99 * time.Microsecond, true},
		{"slowlog-log-slower-than -1", time.Hour, false}, {"latency-monitor-threshold 2", time.Millisecond, false},
		{"latency-monitor-threshold 1", time.Millisecond, true}, {"latency-monitor-threshold 9223372036854775807", time.Hour, false},
		{"slowlog-log-slower-than 9223372036854775807", time.Hour, false},
	} {
		if got := ask("CONFIG SET " + step.set); got != "+OK\r\n" {
			t.Errorf("%s: %q", step.set, got)
		}
		if got := a.Records.ShouldLog(step.took); got != step.want {
			t.Errorf("%s: a command of %v is logged: %v", step.set, step.took, got)
		}
	}
}

package local

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
)

func TestEveryLocalCommandHasHandler(t *testing.T) {
	for cmd := range command.All() {
		check(t, cmd)
		for sub := range cmd.Subcommands() {
			check(t, sub)
		}
	}
}

func check(t *testing.T, cmd *command.Command) {
	t.Helper()
	if local := cmd.Policy == command.Local; local != Known(cmd) {
		t.Errorf("%s: its policy is Local: %v, it has a handler: %v", cmd.Name, local, Known(cmd))
	}
}

// testAnswers returns Answers of a process that has run for 90,000 s.
func testAnswers() *Answers {
	return &Answers{
		Version: "0", RedisVersion: func() string { return "7.2.4" }, Incarnation: strings.Repeat("ab", 20),
		Started: time.Unix(0, 0), Port: 6380, Clients: func() int { return 3 }, Memory: func() int { return 5 },
		Connections: func() int64 { return 7 }, Commands: func() uint64 { return 11 },
		Records:    NewRecords(0, 10*time.Millisecond, 128),
		Parameters: Parameters{"save": "", "appendonly": "no", "maxclients": "9"},
		Now:        func() time.Time { return time.Unix(90_000, 0) },
	}
}

// testSession is a session with this line in CLIENT LIST.
type testSession string

func (d testSession) AppendDescription(dst []byte) []byte { return append(dst, d...) }

func (testSession) LocalAddr() string { return "10.0.0.1:6380" }
func (testSession) Databases() int    { return 16 }

func (testSession) AppendExplanation(dst []byte, _ [][]byte) []byte { return dst }

// ask returns the reply to a command. The words of the command are separated by spaces.
func ask(t *testing.T, client *Client, words string) string {
	t.Helper()
	var args [][]byte
	for _, w := range strings.Fields(words) {
		args = append(args, []byte(w))
	}
	call := Call{Command: command.Lookup(args), Args: args, Client: client,
		Session: testSession("id=9")}
	if call.Command == nil || !call.Command.ArityOK(len(args)) {
		t.Fatalf("%q is an unknown command or has a wrong number of arguments", words)
	}
	testAnswers().Answer(&call)
	return string(call.Out)
}

func TestNamesAndPatternsPerRequestAreLimited(t *testing.T) {
	client := &Client{Protocol: 2}
	for _, command := range []string{"COMMAND INFO", "COMMAND DOCS", "CONFIG GET"} {
		if got := ask(t, client, command+strings.Repeat(" x", maxNames)); !strings.HasPrefix(got, "-ERR too many names") {
			t.Errorf("%s: %.60q", command, got)
		}
	}
	if got := ask(t, client, "CONFIG GET "+strings.Repeat("*", maxPattern)); got == "*0\r\n" {
		t.Errorf("%q", got)
	}
	if got := ask(t, client, "CONFIG GET "+strings.Repeat("*", maxPattern+1)); got != "*0\r\n" {
		t.Errorf("%q", got)
	}
}

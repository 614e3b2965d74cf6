package countercheck

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// parseLog creates a log. Each line is "SENT-ENDED VERB NUMBER REPLY", from a client of its own. REPLY is nil, ? for
// unknown, ! for refused, a number, 'TEXT or OK.
func parseLog(lines string) *Log {
	l := New()
	for i, line := range strings.Split(strings.TrimSpace(lines), "\n") {
		words := strings.Fields(line)
		sent, ended, _ := strings.Cut(words[0], "-")
		c := l.Send(time.Duration(number(sent)), i, words[1], "k", number(words[2]))
		at, reply := time.Duration(number(ended)), words[3]
		switch {
		case reply == "?":
			c.Unknown(at)
		case reply == "!":
			c.Refused(at)
		case reply == "nil":
			c.Replied(at, nil)
		case reply == "OK":
			c.Replied(at, reply)
		case reply[0] == '\'':
			c.Replied(at, reply[1:])
		default:
			c.Replied(at, number(reply))
		}
	}
	return l
}

func TestRepliesThatNoIntegerExplainsAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		lines string
		ok    bool
	}{
		"one after the other": {`
			0-1 get 0 nil
			2-3 incr 0 1
			4-5 incrby 5 6
			6-7 decr 0 5
			8-9 decrby 7 -2
			10-11 get 0 '-2
			12-13 set 9 OK
			14-15 exists 0 1
			16-17 del 0 1
			18-19 del 0 0
			20-21 exists 0 0
			22-23 incr 0 1`, true},
		"at once, in either order": {`
			0-9 incr 0 2
			1-8 incr 0 1`, true},
		"a number twice": {`
			0-9 incr 0 1
			1-8 incr 0 1`, false},
		"an acknowledged change that is lost": {`
			0-1 incr 0 1
			2-3 incr 0 2
			4-5 get 0 '1`, false},
		"the value goes back": {`
			0-1 incr 0 1
			2-9 incr 0 2
			3-4 get 0 '2
			5-6 get 0 '1`, false},
		"unknown outcome, executed": {`
			0-1 incr 0 ?
			2-3 incr 0 2`, true},
		"unknown outcome, not executed": {`
			0-1 incr 0 ?
			2-3 incr 0 1`, true},
		"unknown outcome, executed twice": {`
			0-1 incr 0 ?
			2-3 incr 0 3`, false},
		"unknown outcome, executed after a read": {`
			0-1 incr 0 ?
			2-3 get 0 nil
			4-5 get 0 '1`, true},
		"unknown outcome, was visible and is gone": {`
			0-1 incr 0 ?
			2-3 get 0 '1
			4-5 get 0 nil`, false},
		"unknown outcome, executed after a newer change was acknowledged": {`
			0-1 incr 0 ?
			2-3 incr 0 1
			4-5 get 0 '1
			6-7 incr 0 3`, false},
		"unknown outcome, executed after a change that was sent before its reply": {`
			0-3 incr 0 ?
			2-4 incr 0 1
			5-6 get 0 '1
			7-8 incr 0 3`, true},
		"refused, but executed": {`
			0-1 incr 0 !
			2-3 get 0 '1`, false},
		"refused": {`
			0-1 incr 0 !
			2-3 get 0 nil`, true},
		"a deleted counter that continues to count": {`
			0-1 incr 0 1
			2-3 del 0 1
			4-5 incr 0 2`, false},
		"a string instead of an integer": {`
			0-1 incr 0 '1`, false},
	} {
		if err := parseLog(c.lines).Check(time.Minute); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTimeoutIsAnError(t *testing.T) {
	var lines strings.Builder
	for range 40 {
		lines.WriteString("0-1000 incrby 1 ?\n0-1000 incrby 3 ?\n")
	}
	lines.WriteString("1001-1002 get 0 '1000\n")
	if err := parseLog(lines.String()).Check(50 * time.Millisecond); err == nil || !strings.Contains(err.Error(), "not checked within") {
		t.Errorf("got %v", err)
	}
}

func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

package fairness

import (
	"strings"
	"testing"
	"time"
)

func TestHeavyCommandIsRememberedForAMinute(t *testing.T) {
	var c HeavyCommands
	const get, strlen = 7, 8
	key := []byte("big")
	if c.Any() || c.Find(time.Hour, get, key) != 0 {
		t.Fatal("a command is known from the start")
	}
	c.Learn(time.Hour, get, key)
	if !c.Any() || c.Find(time.Hour+59*time.Second, get, key) == 0 {
		t.Error("the command was forgotten too early")
	}
	if c.Find(time.Hour, strlen, key) != 0 || c.Find(time.Hour, get, []byte("small")) != 0 {
		t.Error("other commands count as heavy")
	}
	if c.Find(time.Hour+time.Minute, get, key) != 0 || c.Any() {
		t.Error("the command is still known after a minute")
	}
}

func TestLightCommandIsForgotten(t *testing.T) {
	var c HeavyCommands
	c.Learn(0, 1, []byte("a"))
	c.Learn(0, 1, []byte("b"))
	c.Forget(c.Find(1, 1, []byte("a")))
	if c.Find(1, 1, []byte("a")) != 0 || c.Find(1, 1, []byte("b")) == 0 {
		t.Error("the wrong command was forgotten")
	}
}

func TestOnlyTheBeginningOfLongKeysCounts(t *testing.T) {
	var c HeavyCommands
	c.Learn(0, 1, []byte(strings.Repeat("k", hashedBytes)))
	if c.Find(1, 1, []byte(strings.Repeat("k", 1000))) == 0 {
		t.Error("the key was not found")
	}
}

package command

import (
	"strings"
	"testing"
)

// describe returns a server's reply to COMMAND INFO for a command like c.
func describe(c Command, resp3 bool) []byte {
	return append([]byte("*1\r\n"), AppendInfo(nil, &c, resp3)...)
}

func TestLearntCommandFindsItsKeys(t *testing.T) {
	for line, want := range map[string]string{
		"get k": "k", "mset a 1 b 2": "a b", "zunionstore d 2 a b": "d a b", "del a b c": "a b c", "lmpop 2 a b LEFT": "a b", "bitop and d a b": "d a b",
		"blmove a b left left 0": "a b",
	} {
		for _, resp3 := range []bool{false, true} {
			args := request(strings.Fields(line)...)
			c := Learn(string(args[0]), describe(*Lookup(args), resp3))
			if c == nil || c.Policy != SameServer {
				t.Errorf("%s (RESP3 %v): learnt %+v", line, resp3, c)
				continue
			}
			if keys, invalid := keysOf(c, args); invalid || strings.Join(keys, " ") != want {
				t.Errorf("%s: keys %q, invalid %v, want %s", line, keys, invalid, want)
			}
			known := Lookup(args)
			agrees := c.Access == known.Access && c.MayWrite() == known.MayWrite() && c.Blocks(args) == known.Blocks(args)
			if !agrees || c.ID() != Unlisted() {
				t.Errorf("%s: learnt %+v", line, c)
			}
		}
	}
}

func TestLearnUsesKeyRangeOfOldServers(t *testing.T) {
	const old = "*1\r\n*6\r\n$5\r\nx.set\r\n:-3\r\n*1\r\n+write\r\n"
	for numbers, want := range map[string]string{ // first key, last key, step; without keys, the command is refused
		":1\r\n:-1\r\n:2\r\n": "a b", ":1\r\n:1\r\n:1\r\n": "a", ":0\r\n:0\r\n:0\r\n": "", ":2\r\n:1\r\n:1\r\n": "", ":1\r\n:1\r\n:0\r\n": "",
	} {
		c := Learn("x.set", []byte(old+numbers))
		if c == nil || (c.Reason == "") != (want != "") {
			t.Errorf("%q: learnt %+v", numbers, c)
			continue
		}
		if keys, _ := keysOf(c, request("x.set", "a", "1", "b", "2")); want != "" && strings.Join(keys, " ") != want {
			t.Errorf("%q: keys %q, want %s", numbers, keys, want)
		}
	}
}

func TestLearnRefusesHarmfulCommandsAndUnknownKeys(t *testing.T) {
	for name, want := range map[string]string{
		"save": unknownAdmin, "config|get": unknownAdmin, "keys": unknownAdmin, "publish": unknownPubSub, "auth": unknownState, "multi": unknownState,
		"time": unknownKeyless, "dbsize": unknownKeyless, "migrate": unknownAdmin, "xread": unknownKeys, "client": needSubcommand,
		"eval": unknownState, "memory|usage": "",
	} {
		if c := Learn(name, describe(*ByName([]byte(name)), false)); c == nil || c.Reason != want || (c.Policy == Refused) != (want != "") {
			t.Errorf("%s: learnt %+v, want the reason %q", name, c, want)
		}
	}
	module := *ByName([]byte("get"))
	module.Flags |= Module | MovableKeys // the server finds the keys with a function
	if c := Learn("get", describe(module, false)); c == nil || c.Reason != unknownKeys {
		t.Errorf("learnt %+v", c)
	}
}

func TestLearnIncludesSubcommands(t *testing.T) {
	c := Learn("object", describe(*ByName([]byte("object")), false))
	if c == nil {
		t.Fatal("Learn returned nil")
	}
	sub := c.Subcommand([]byte("ENCODING"))
	if sub == nil || sub.Name != "object|encoding" || sub.Policy != SameServer || c.Subcommand([]byte("nosuch")) != nil {
		t.Errorf("the subcommand is %+v", sub)
	}
}

func TestLearnRejectsInvalidReplies(t *testing.T) {
	for _, reply := range []string{"", "*1\r\n*-1\r\n", "*1\r\n_\r\n", "*0\r\n", "-ERR x\r\n", "*1\r\n*6\r\n", string(describe(*ByName([]byte("set")), false))} {
		if c := Learn("get", []byte(reply)); c != nil {
			t.Errorf("%q: %+v", reply, c)
		}
	}
}

func FuzzLearn(f *testing.F) {
	for _, name := range []string{"get", "mset", "lmpop", "sort", "xread", "object"} {
		f.Add(string(describe(*ByName([]byte(name)), false)), "get a 2 b c d")
		f.Add(string(describe(*ByName([]byte(name)), true)), "get 1 a")
	}
	f.Fuzz(func(t *testing.T, reply, line string) {
		args := request(strings.Split(line, " ")...)
		// The name is the reply's first bulk string, and an integer follows it.
		name, _, _ := strings.Cut(reply[strings.Index(reply, "$")+1:], "\r\n:")
		if _, after, ok := strings.Cut(name, "\r\n"); ok {
			name = after
		}
		c := Learn(name, []byte(reply))
		if c == nil || c.Policy == Refused {
			return
		}
		n := 0
		for it := c.KeyPositions(args); ; n++ {
			at, ok := it.Next()
			if !ok {
				break
			}
			if at < 1 || at >= len(args) || n > len(args) {
				t.Fatalf("key %d is at %d of %d", n, at, len(args))
			}
		}
	})
}

package proxy

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/metric/hotkeys"
	"ringmain/resp"
)

// hotKeys describes the keys with the most traffic. For example, "k+0:2/28" means the key k, of whose name 0 bytes are
// missing, with 2 commands and 28 bytes.
func (sc *scene) hotKeys() string {
	top, _ := hotkeys.Top([]hotkeys.Counts{sc.core.HotKeys(hotkeys.Commands)}, hotkeys.Commands, nil)
	var list []string
	for i := range top {
		name, missing := top[i].Name()
		if len(name) > 10 {
			name, missing = name[:10], missing+len(name)-10
		}
		list = append(list, fmt.Sprintf("%s+%d:%.0f/%.0f", name, missing, top[i].Of(hotkeys.Commands), top[i].Of(hotkeys.Bytes)))
	}
	return strings.Join(list, " ")
}

func TestHotKeysCountKeysOfCommands(t *testing.T) {
	long := func(key string) string { return key + strings.Repeat("x", 300-len(key)) }
	for _, c := range []struct {
		name, input, server, want string
	}{
		{"one key", "GET k\r\nGET k\r\nGET other\r\n", "$1\r\n1\r\n$1\r\n1\r\n$1\r\n1\r\n", "k+0:2/28 other+0:1/18"},
		{"long value", string(resp.AppendCommand(nil, "SET", "k", strings.Repeat("v", 1000))), "+OK\r\n", "k+0:1/1034"},
		{"long key", string(resp.AppendCommand(nil, "GET", long("k"))), "$1\r\n1\r\n", "kxxxxxxxxx+290:1/328"},
		{"several keys", "MGET k k k\r\n", "*3\r\n$-1\r\n$-1\r\n$-1\r\n", "k+0:3/31"},
		{"different keys", "DEL a b\r\n", ":2\r\n", "a+0:1/6 b+0:1/6"},
		{"long keys", string(resp.AppendCommand(nil, "MGET", long("k"), long("k"))), "*2\r\n$-1\r\n$-1\r\n", "kxxxxxxxxx+290:2/644"},
		{"transaction", "MULTI\r\nSET k 1\r\nINCR k\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:2\r\n", "k+0:2/67"},
		{"no keys", "DBSIZE\r\nPING\r\nSPUBLISH c m\r\n", ":1\r\n:1\r\n", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			sc := newScene(t)
			sc.sends(c.input)
			for _, server := range sc.loop.dialled {
				server.Data([]byte(c.server))
			}
			if got := sc.hotKeys(); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestHotKeysOfVeryLongRequest(t *testing.T) {
	sc := newScene(t)
	request := resp.AppendCommand(nil, strings.Fields("DEL"+strings.Repeat(" k", 5001))...)
	for n := 0; n < len(request); {
		used := sc.s.Data(request[n:])
		if n += used; used == 0 {
			t.Fatal("the session does not continue")
		}
	}
	sc.server(":1\r\n")
	if got := sc.hotKeys(); !strings.HasPrefix(got, "k+0:5001/") {
		t.Errorf("got %q", got)
	}
}

// newHotKeysScene returns a client without a key_prefix that has read three keys.
func newHotKeysScene(t *testing.T) *scene {
	sc := newTenantScene(t)
	sc.sends("AUTH all p\r\nGET a:small\r\nGET a:small\r\nGET b:\r\nGET " + strings.Repeat("c", 90) + "\r\n")
	sc.server("$1\r\n1\r\n$1\r\n1\r\n$3\r\n123\r\n$-1\r\n")
	sc.client.takeOutput()
	return sc
}

// hotKeyEntry returns an element of the reply to RINGMAIN HOTKEYS.
func hotKeyEntry(key string, commands, bytes int) string {
	return fmt.Sprintf("*8\r\n$3\r\nkey\r\n$%d\r\n%s\r\n$8\r\ncommands\r\n:%d\r\n$5\r\nbytes\r\n:%d\r\n$7\r\nseconds\r\n:0\r\n", len(key), key, commands, bytes)
}

func TestHotkeysCommandSortsByCommandsOrBytes(t *testing.T) {
	sc := newHotKeysScene(t)
	small, empty := hotKeyEntry("a:small", 2, 40), hotKeyEntry("b:", 1, 17)
	long := hotKeyEntry(strings.Repeat("c", 84)+"... (6 more bytes)", 1, 101)
	sc.sends("RINGMAIN HOTKEYS\r\n")
	sc.gets("*3\r\n" + small + empty + long)
	sc.sends("RINGMAIN HOTKEYS bytes\r\n")
	sc.gets("*3\r\n" + long + small + empty)
	sc.sends("RINGMAIN HOTKEYS no\r\n")
	sc.gets("-ERR unknown subcommand or wrong number of arguments for 'HOTKEYS'. Try RINGMAIN HELP.\r\n")
}

func TestHotkeysCommandShowsTenantsOnlyTheirKeys(t *testing.T) {
	sc := newHotKeysScene(t)
	sc.sends("AUTH a p\r\nRINGMAIN HOTKEYS\r\n")
	sc.gets("+OK\r\n*1\r\n" + hotKeyEntry("small", 2, 40))
	sc.sends("AUTH b p\r\nRINGMAIN HOTKEYS\r\n") // may only read
	sc.gets("+OK\r\n" + deniedFor("ringmain|hotkeys"))
}

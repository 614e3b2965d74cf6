package simtest

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"ringmain/internal/backend"
	"ringmain/internal/replication/replio"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/resp"
)

// This file has Ringmain's own scripts for model servers, which have no Lua.

// defineOwnScripts gives a server the scripts for notices and the write counter.
func defineOwnScripts(on *server) {
	on.DefineScript(state.PutNotice, putNotice(on))
	on.DefineScript(state.HasNotice, hasNotice(on))
	on.DefineScript(replio.BeginCounter, beginCounter)
	on.DefineScript(backend.RaiseCounter, raiseCounter)
	defineRosterScripts(on)
}

// defineRosterScripts lets a server interpret the real scripts for rosters. Most servers never need the interpreter.
func defineRosterScripts(on *server) {
	lua := sync.OnceValue(simredis.NewLua)
	for _, body := range []string{state.BeginRoster, state.ReadRoster, state.PruneRoster, state.EnterRoster} {
		on.DefineScript(body, func(call func(...string) []byte, keys, argv [][]byte) []byte {
			return lua().Effect(body)(call, keys, argv)
		})
	}
}

// putNotice is state.PutNotice.
func putNotice(on *server) simredis.Effect {
	return func(call func(...string) []byte, keys, argv [][]byte) []byte {
		reply := ":1\r\n"
		old, _ := resp.Bulk(call("get", string(keys[0])))
		if words := strings.SplitN(string(old), " ", 4); words[0] == on.RunID() {
			has, _ := strconv.Atoi(words[2])
			next, _ := strconv.Atoi(string(argv[1]))
			if words[1] != string(argv[0]) {
				reply = ":2\r\n"
			} else if has > next {
				return []byte(":0\r\n")
			}
		}
		call("set", string(keys[0]), fmt.Sprintf("%s %s %s %s", on.RunID(), argv[0], argv[1], argv[2]))
		return []byte(reply)
	}
}

// hasNotice is state.HasNotice.
func hasNotice(on *server) simredis.Effect {
	return func(call func(...string) []byte, keys, argv [][]byte) []byte {
		notice, _ := resp.Bulk(call("get", string(keys[0])))
		if strings.HasPrefix(string(notice), fmt.Sprintf("%s %s %s ", on.RunID(), argv[0], argv[1])) {
			return []byte(":1\r\n")
		}
		return []byte(":0\r\n")
	}
}

// beginCounter is replio.BeginCounter.
func beginCounter(call func(...string) []byte, keys, argv [][]byte) []byte {
	call("set", string(keys[1]), string(argv[1]))
	text, _ := resp.Bulk(call("get", string(keys[0])))
	if counter, _ := strconv.ParseInt(string(text), 10, 64); counter < state.CounterBase {
		call("set", string(keys[0]), string(argv[0]))
	}
	return []byte(":1\r\n")
}

// raiseCounter is backend.RaiseCounter.
func raiseCounter(call func(...string) []byte, keys, argv [][]byte) []byte {
	call("select", "0")
	outcome := "+"
	if resp.IsError(call(simredis.Protected, "incr", string(keys[0]))) {
		outcome = "-"
	}
	return call("spublish", string(argv[0]), string(argv[1])+outcome)
}

package simredis

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// Lua is an interpreter for Server.Interpret. Scripts have the libraries base, string, table and math, and a part of redis. The
// servers of one simulated world can share it.
type Lua struct {
	state *lua.LState
	call  func(args ...string) []byte // of the running script
	lacks string                      // a command that a script has called, and the model does not have
}

// NewLua returns an interpreter, which needs no clean-up.
func NewLua() *Lua {
	l := &Lua{state: lua.NewState(lua.Options{SkipOpenLibs: true})}
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenString, lua.OpenTable, lua.OpenMath} {
		l.state.Pop(open(l.state))
	}
	l.state.SetGlobal("redis", l.state.SetFuncs(l.state.NewTable(), map[string]lua.LGFunction{
		"call":         func(*lua.LState) int { return l.execute(false) },
		"pcall":        func(*lua.LState) int { return l.execute(true) },
		"status_reply": l.replyWith("ok"),
		"error_reply":  l.replyWith("err"),
	}))
	return l
}

// compiled has a *lua.FunctionProto by script body, for all worlds.
var compiled sync.Map

// compile returns nil if the script is invalid. It ignores a first line with flags.
func compile(body string) *lua.FunctionProto {
	if known, ok := compiled.Load(body); ok {
		return known.(*lua.FunctionProto)
	}
	source := body
	if strings.HasPrefix(body, "#!") {
		source = "--" + body
	}
	chunk, err := parse.Parse(strings.NewReader(source), "user_script")
	if err != nil {
		return nil
	}
	code, err := lua.Compile(chunk, "user_script")
	if err != nil {
		return nil
	}
	code.IsVarArg &^= lua.VarArgNeedsArg // saves a large table in each call
	compiled.Store(body, code)
	return code
}

// Effect returns the effect of a script, or nil if it does not compile.
func (l *Lua) Effect(body string) Effect {
	code := compile(body)
	if code == nil {
		return nil
	}
	script := l.state.NewFunctionFromProto(code)
	return func(call func(...string) []byte, keys, argv [][]byte) []byte {
		l.call = call
		l.state.SetGlobal("KEYS", l.list(keys))
		l.state.SetGlobal("ARGV", l.list(argv))
		l.state.Push(script)
		err := l.state.PCall(0, 1, nil)
		if l.lacks != "" { // the script may have hidden the error
			panic("a script calls " + l.lacks + ", which the model does not have")
		}
		if err != nil {
			thrown := err.(*lua.ApiError).Object
			if thrown.Type() != lua.LTTable {
				thrown = l.field("err", "ERR "+thrown.String())
			}
			return appendLua(nil, thrown)
		}
		defer l.state.Pop(1)
		return appendLua(nil, l.state.Get(-1))
	}
}

func (l *Lua) list(words [][]byte) *lua.LTable {
	list := l.state.CreateTable(len(words), 0)
	for _, word := range words {
		list.Append(lua.LString(word))
	}
	return list
}

// field returns the table that stands for a status or an error.
func (l *Lua) field(name, text string) *lua.LTable {
	table := l.state.CreateTable(0, 1)
	table.RawSetString(name, lua.LString(text))
	return table
}

// replyWith returns redis.status_reply or redis.error_reply.
func (l *Lua) replyWith(name string) lua.LGFunction {
	return func(state *lua.LState) int {
		state.Push(l.field(name, state.CheckString(1)))
		return 1
	}
}

// execute is redis.call, or redis.pcall if protected is set.
func (l *Lua) execute(protected bool) (results int) {
	args := make([]string, 0, 1+l.state.GetTop())
	if protected {
		args = append(args, Protected)
	}
	for i := range l.state.GetTop() {
		args = append(args, l.state.CheckString(1+i))
	}
	reply := l.call(args...)
	if len(reply) == 0 {
		l.state.RaiseError("the server has crashed")
	}
	if bytes.HasPrefix(reply, []byte("-ERR unknown")) {
		l.lacks = l.state.ToString(1)
	}
	result, _ := l.decode(reply)
	if reply[0] == '-' && !protected {
		l.state.Error(result, 0)
	}
	l.state.Push(result)
	return 1
}

// decode converts the first reply in b, which is valid RESP2.
func (l *Lua) decode(b []byte) (v lua.LValue, rest []byte) {
	line, used, _ := readLine(b)
	rest = b[used:]
	switch line[0] {
	case '+':
		return l.field("ok", string(line[1:])), rest
	case '-':
		return l.field("err", string(line[1:])), rest
	}
	n, _ := strconv.Atoi(string(line[1:]))
	switch {
	case line[0] == ':':
		return lua.LNumber(n), rest
	case n < 0:
		return lua.LFalse, rest
	case line[0] == '$':
		return lua.LString(rest[:n]), rest[n+2:]
	}
	list := l.state.CreateTable(n, 0)
	for range n {
		v, rest = l.decode(rest)
		list.Append(v)
	}
	return list, rest
}

// appendLua appends the result of a script in RESP2.
func appendLua(b []byte, result lua.LValue) []byte {
	switch v := result.(type) {
	case lua.LString:
		return fmt.Appendf(b, "$%d\r\n%s\r\n", len(v), string(v))
	case lua.LNumber:
		return fmt.Appendf(b, ":%d\r\n", int64(v))
	case *lua.LTable:
		return appendTable(b, v)
	}
	if result == lua.LTrue {
		return append(b, ":1\r\n"...)
	}
	return append(b, "$-1\r\n"...)
}

func appendTable(b []byte, table *lua.LTable) []byte {
	if text := table.RawGetString("err"); text != lua.LNil {
		return fmt.Appendf(b, "-%s\r\n", text.String())
	}
	if text := table.RawGetString("ok"); text != lua.LNil {
		return fmt.Appendf(b, "+%s\r\n", text.String())
	}
	n := 0
	for table.RawGetInt(n+1) != lua.LNil {
		n++
	}
	b = fmt.Appendf(b, "*%d\r\n", n)
	for i := range n {
		b = appendLua(b, table.RawGetInt(i+1))
	}
	return b
}

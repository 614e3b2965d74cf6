package simredis

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"
)

// Without Server.Interpret, the model can execute scripts that only return a number, and scripts that consist of one redis.call, with or
// without a comment after it. For all other scripts, tests must call DefineScript.
var (
	callBody   = regexp.MustCompile(`^return redis\.call\('([a-z]+)'((?:, ?(?:KEYS|ARGV)\[[1-9]\])*)\)(?: -- .*)?$`)
	callWord   = regexp.MustCompile(`(KEYS|ARGV)\[([1-9])\]`)
	numberBody = regexp.MustCompile(`^return (-?[0-9]{1,9})$`)
)

// Effect is a Go function that does the same as a script. Its parameter call corresponds to redis.call: it executes a
// command, and returns the reply in RESP2. After a SELECT, the later commands of the script use the selected database. The
// Effect returns the reply of the script, also in RESP2. A write that the server refuses makes the script fail, unless the first argument
// is Protected.
type Effect func(call func(args ...string) []byte, keys, argv [][]byte) (reply []byte)

// Protected before the arguments of a call makes it a redis.pcall.
const Protected = "pcall"

// DefineScript makes EVAL and EVALSHA call the given Go function instead of the script with this body. This still works after a
// restart of the server.
func (s *Server) DefineScript(body string, effect Effect) {
	if s.effects == nil {
		s.effects = map[string]Effect{}
	}
	s.effects[body] = effect
}

func digest(body []byte) string {
	sum := sha1.Sum(body)
	return hex.EncodeToString(sum[:])
}

// runScriptLoad implements SCRIPT LOAD. It refuses scripts that the model cannot execute.
func runScriptLoad(c *client, args [][]byte) {
	if fault := c.s.loadScript(args[2]); fault != "" {
		c.fail(fault)
		return
	}
	c.text(digest(args[2]))
}

// loadScript stores a script.
func (s *Server) loadScript(body []byte) (fault string) {
	if s.Interpret != nil && s.effects[string(body)] == nil {
		s.DefineScript(string(body), s.Interpret(string(body)))
	}
	if !callBody.Match(body) && !numberBody.Match(body) && s.effects[string(body)] == nil {
		return "ERR Error compiling script (new function): the model does not know this script"
	}
	s.scripts[digest(body)] = string(body)
	return ""
}

func runScriptExists(c *client, args [][]byte) {
	c.array(len(args) - 2)
	for _, sha := range args[2:] {
		n := int64(0)
		if c.s.scripts[strings.ToLower(string(sha))] != "" {
			n = 1
		}
		c.integer(n)
	}
}

func runScriptFlush(c *client, args [][]byte) {
	if !validFlush(args[1:]) {
		c.fail("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	clear(c.s.scripts)
	c.ok()
}

// runEval implements EVAL.
func runEval(c *client, args [][]byte) {
	keys, argv, fault := scriptArguments(args)
	if fault == "" {
		fault = c.s.loadScript(args[1])
	}
	if fault != "" {
		c.fail(fault)
		return
	}
	c.script(string(args[1]), keys, argv)
}

func runEvalSHA(c *client, args [][]byte) {
	const none = "NOSCRIPT No matching script. Please use EVAL."
	body := c.s.scripts[strings.ToLower(string(args[1]))]
	keys, argv, fault := scriptArguments(args)
	switch {
	case len(args[1]) != 2*sha1.Size:
		c.fail(none)
	case fault != "":
		c.fail(fault)
	case body == "":
		c.fail(none)
	default:
		c.script(body, keys, argv)
	}
}

// scriptArguments splits the arguments of EVAL or EVALSHA into KEYS and ARGV.
func scriptArguments(args [][]byte) (keys, argv [][]byte, fault string) {
	n, ok := integer(args[2])
	switch {
	case !ok:
		return nil, nil, errInteger
	case n > int64(len(args)-3):
		return nil, nil, "ERR Number of keys can't be greater than number of args"
	case n < 0:
		return nil, nil, "ERR Number of keys can't be negative"
	}
	return args[3 : 3+n], args[3+n:], ""
}

// script executes a script and sends its reply.
func (c *client) script(body string, keys, argv [][]byte) {
	c.refusal, c.wrote = "", false
	if effect := c.s.effects[body]; effect != nil {
		db := c.db
		reply := effect(c.callFromScript, keys, argv)
		c.db = db
		if c.refusal != "" {
			c.failScript(body, c.refusal)
		} else if !c.gone {
			c.relay(reply)
		}
		return
	}
	if number := numberBody.FindStringSubmatch(body); number != nil {
		n, _ := strconv.ParseInt(number[1], 10, 64)
		c.integer(n)
		return
	}
	args, ok := callArguments(body, keys, argv)
	if !ok {
		c.failScript(body, "ERR Lua redis lib command arguments must be strings or integers")
		return
	}
	cmd, fault := find(args)
	switch {
	case fault == wrongArity(string(args[0])):
		c.failScript(body, "ERR Wrong number of args calling Redis command from script")
		return
	case fault != "":
		c.failScript(body, "ERR Unknown Redis command called from script")
		return
	case cmd.noScript:
		c.failScript(body, "ERR This Redis command is not allowed from script")
		return
	}
	reply := c.capture(cmd, args)
	if text, failed := bytes.CutPrefix(reply, []byte("-")); failed {
		c.failScript(body, string(bytes.TrimSuffix(text, []byte("\r\n"))))
		return
	}
	c.relay(reply)
}

// callArguments returns the arguments of the redis.call in a script. ok is false if the script uses an element of KEYS or ARGV
// that the request does not have.
func callArguments(body string, keys, argv [][]byte) (args [][]byte, ok bool) {
	call := callBody.FindStringSubmatch(body)
	args = [][]byte{[]byte(call[1])}
	for _, word := range callWord.FindAllStringSubmatch(call[2], -1) {
		list, index := keys, int(word[2][0]-'1')
		if word[1] == "ARGV" {
			list = argv
		}
		if index >= len(list) {
			return nil, false
		}
		args = append(args, list[index])
	}
	return args, true
}

// callFromScript executes a command for an Effect. If the command is refused, the reply is an error.
func (c *client) callFromScript(args ...string) []byte {
	if args[0] == Protected {
		args = args[1:]
		defer func(before string) { c.refusal = before }(c.refusal)
	}
	words := make([][]byte, len(args))
	for i, a := range args {
		words[i] = []byte(a)
	}
	cmd, fault := find(words)
	if fault == "" && cmd.noScript {
		fault = "ERR This Redis command is not allowed from script"
	}
	if fault != "" {
		return []byte("-" + fault + "\r\n")
	}
	return c.capture(cmd, words)
}

// capture executes a command of a script and returns its reply.
func (c *client) capture(cmd command, args [][]byte) (reply []byte) {
	if cmd.writes {
		c.refusal = c.s.writeRefusal()
		if c.refusal == "" && !c.wrote && c.s.OutOfMemory && cmd.needsMemory() {
			c.refusal = errNoMemory
		}
		c.wrote = c.wrote || c.refusal == ""
	}
	if c.refusal != "" {
		return []byte("-" + c.refusal + "\r\n")
	}
	atomic := c.atomic
	c.captured, c.atomic = &reply, true
	c.call(cmd, args)
	c.captured, c.atomic = nil, atomic
	return reply
}

func (c *client) failScript(body, fault string) {
	c.fail(fault + " script: " + digest([]byte(body)) + ", on @user_script:1.")
}

// relay sends the reply of a script to the client, in the client's protocol version. It replaces null arrays by null. It does not
// support arrays within arrays.
func (c *client) relay(reply []byte) {
	for len(reply) > 0 {
		line, n, _ := readLine(reply)
		switch {
		case string(line) == "$-1" || string(line) == "*-1":
			c.null()
		case line[0] == '$':
			size, _ := strconv.Atoi(string(line[1:]))
			n += size + 2
			fallthrough
		default:
			c.raw(string(reply[:n]))
		}
		reply = reply[n:]
	}
}

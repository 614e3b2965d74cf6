package local

import (
	"slices"
	"strconv"
	"sync"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
)

// commandAll answers COMMAND, with the description of every command.
func commandAll(_ *Answers, c *Call) {
	c.Out = redcon.AppendArray(c.Out, command.Count())
	for cmd := range command.All() {
		c.Out = command.AppendInfo(c.Out, cmd, c.Client.Protocol == 3)
	}
}

func commandCount(_ *Answers, c *Call) { c.integer(int64(command.Count())) }

// commandInfo answers COMMAND INFO [name …]. For each unknown name, the reply has a null.
func commandInfo(a *Answers, c *Call) {
	names := c.Args[2:]
	if len(names) == 0 {
		commandAll(a, c)
		return
	}
	c.Out = redcon.AppendArray(c.Out, len(names))
	for _, name := range names {
		if cmd := command.ByName(name); cmd != nil {
			c.Out = command.AppendInfo(c.Out, cmd, c.Client.Protocol == 3)
		} else {
			c.Out = resp.AppendNull(c.Out, c.Client.Protocol)
		}
	}
}

// commandGetKeys answers COMMAND GETKEYS and COMMAND GETKEYSANDFLAGS.
func commandGetKeys(_ *Answers, c *Call) {
	flags := c.Command.Name == "command|getkeysandflags"
	c.Out = command.AppendKeys(c.Out, c.Args[2:], flags, c.Client.Protocol == 3)
}

// commandDocs answers COMMAND DOCS [name …]. The reply leaves out unknown names.
func commandDocs(_ *Answers, c *Call) {
	if len(c.Args) == 2 {
		c.Out = append(c.Out, docsOfAll[c.Client.Protocol]()...)
		return
	}
	var found []*command.Command
	for _, name := range c.Args[2:] {
		if cmd := command.ByName(name); cmd != nil {
			found = append(found, cmd)
		}
	}
	c.Out = appendDocs(c.Out, c.Client.Protocol, found)
}

// appendDocs appends the reply to COMMAND DOCS for these commands.
func appendDocs(dst []byte, protocol int, commands []*command.Command) []byte {
	dst = resp.AppendMap(dst, protocol, len(commands))
	descriptions := map[*command.Command][]byte{} // so that each description is created only once, even if a name occurs many times
	for _, cmd := range commands {
		if descriptions[cmd] == nil {
			descriptions[cmd] = command.AppendDocs(nil, cmd, protocol == 3)
		}
		dst = append(dst, descriptions[cmd]...)
	}
	return dst
}

// docsOfAll has a function for each protocol version. The function returns the reply to COMMAND DOCS for all commands.
// Creating this reply takes about 20 ms, so the function does this only at the first call.
var docsOfAll = map[int]func() []byte{
	2: sync.OnceValue(func() []byte { return appendDocs(nil, 2, slices.Collect(command.All())) }),
	3: sync.OnceValue(func() []byte { return appendDocs(nil, 3, slices.Collect(command.All())) }),
}

// commandList answers COMMAND LIST [FILTERBY …].
func commandList(_ *Answers, c *Call) {
	filter, ok := command.ParseFilter(c.Args[2:])
	if !ok {
		c.fail(resp.TextSyntax)
		return
	}
	c.Out = command.AppendList(c.Out, filter)
}

// timeNow answers TIME. It returns seconds and microseconds.
func timeNow(a *Answers, c *Call) {
	t := a.Now()
	c.Out = redcon.AppendArray(c.Out, 2)
	c.bulk(strconv.FormatInt(t.Unix(), 10))
	c.bulk(strconv.Itoa(t.Nanosecond() / 1000))
}

// role answers ROLE. Ringmain answers like a primary without replicas, except on a replica listener.
func role(_ *Answers, c *Call) {
	if c.Client.isOnReplica() {
		replicaRole(c)
		return
	}
	c.array(3)
	c.bulk("master")
	c.integer(0)
	c.array(0)
}

// debug answers DEBUG with the error that Redis returns if this command is disabled.
func debug(_ *Answers, c *Call) {
	c.fail("ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a local " +
		"connection, otherwise you need to set this option in the configuration file, and then restart the server.")
}

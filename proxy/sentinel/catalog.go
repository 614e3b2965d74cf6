package sentinel

import (
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
)

// This file answers COMMAND and HELP, which describe the commands of a Sentinel listener.

var commandCommands = map[string]handler{
	"count":           {arity: 2, run: func(c *Client, _ [][]byte) { c.out = redcon.AppendInt(c.out, int64(len(catalog.commands))) }},
	"docs":            {arity: -2, run: (*Client).commandDocs},
	"getkeys":         {arity: -3, run: (*Client).commandKeys},
	"getkeysandflags": {arity: -3, run: (*Client).commandKeys},
	"help":            {arity: 2, run: (*Client).help},
	"info":            {arity: -2, run: (*Client).commandInfo},
	"list":            {arity: -2, run: (*Client).commandList},
}

// catalog is immutable after init.
var catalog struct {
	commands []*command.Command          // sorted, without subcommands
	byName   map[string]*command.Command // with subcommands
	runs     map[string]bool             // by name; false if the command is refused
}

// An initializer would form a cycle with the table of commands.
func init() {
	catalog.byName, catalog.runs = map[string]*command.Command{}, map[string]bool{}
	listed := maps.Clone(commands)
	delete(listed, "quit") // as in a real Sentinel
	catalog.commands = describeAll("", listed)
}

// describeAll enters the commands of a table in catalog.byName, and returns them. prefix is "" or a container's name with "|".
func describeAll(prefix string, table map[string]handler) (list []*command.Command) {
	for _, word := range slices.Sorted(maps.Keys(table)) {
		name, h := prefix+word, table[word]
		row := command.ByName([]byte(name))
		if h.summary != "" {
			row = &command.Command{Name: name, Arity: h.arity, Flags: command.Admin, Group: "sentinel", Since: h.since, Summary: h.summary}
		}
		row = row.WithSubcommands(describeAll(name+"|", h.subcommands))
		catalog.byName[name], catalog.runs[name] = row, h.run != nil
		list = append(list, row)
	}
	return list
}

// described returns the commands with the given names, with nil for an unknown one. Without names, it returns all.
func described(names [][]byte) (list []*command.Command) {
	if len(names) == 0 {
		return slices.Clone(catalog.commands)
	}
	for _, name := range names {
		list = append(list, catalog.byName[strings.ToLower(string(name))])
	}
	return list
}

// commandInfo answers COMMAND and COMMAND INFO [name …].
func (c *Client) commandInfo(args [][]byte) {
	list := described(args[min(2, len(args)):])
	c.out = redcon.AppendArray(c.out, len(list))
	for _, row := range list {
		if row == nil {
			c.out = resp.AppendNull(c.out, c.state.Protocol)
		} else {
			c.out = command.AppendInfo(c.out, row, c.state.Protocol == 3)
		}
	}
}

// commandDocs answers COMMAND DOCS [name …]. It leaves out unknown and repeated names.
func (c *Client) commandDocs(args [][]byte) {
	var list []*command.Command
	for _, row := range described(args[2:]) {
		if row != nil && !slices.Contains(list, row) {
			list = append(list, row)
		}
	}
	c.out = resp.AppendMap(c.out, c.state.Protocol, len(list))
	for _, row := range list {
		c.out = command.AppendDocs(c.out, row, c.state.Protocol == 3)
	}
}

// commandList answers COMMAND LIST [FILTERBY …].
func (c *Client) commandList(args [][]byte) {
	matches, ok := command.ParseFilter(args[2:])
	if !ok {
		c.fail(resp.TextSyntax)
		return
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(catalog.byName)), func(name string) bool { return !matches(catalog.byName[name]) })
	c.out = redcon.AppendArray(c.out, len(names))
	c.bulks(names...)
}

// commandKeys answers COMMAND GETKEYS and GETKEYSANDFLAGS. No command of a Sentinel has keys.
func (c *Client) commandKeys(args [][]byte) {
	if described(args[2:3])[0] == nil {
		c.fail("ERR Invalid command specified")
		return
	}
	c.fail("ERR The command has no key arguments")
}

// help answers subcommands such as CLIENT HELP. It leaves out those that are refused.
func (c *Client) help(args [][]byte) {
	parent := strings.ToLower(string(args[0]))
	lines := []string{strings.ToUpper(parent) + " <subcommand> [<arg> ...]. This Sentinel is a Ringmain proxy. Subcommands are:"}
	for sub := range catalog.byName[parent].Subcommands() {
		if catalog.runs[sub.Name] {
			lines = append(lines, strings.ToUpper(strings.TrimPrefix(sub.Name, parent+"|")), "    "+sub.Summary+".")
		}
	}
	c.out = redcon.AppendArray(c.out, len(lines))
	for _, line := range lines {
		c.out = redcon.AppendString(c.out, line)
	}
}

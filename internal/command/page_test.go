package command

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/reference/commands.md")

const pagePath = "../../docs/reference/commands.md"

func TestDocsPageIsCurrent(t *testing.T) {
	page := commandsPage()
	if *update {
		if err := os.WriteFile(pagePath, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	if string(have) != page {
		t.Errorf("docs/reference/commands.md is out of date: run go generate ./...")
	}
}

func TestDifferencesNameSupportedCommands(t *testing.T) {
	for _, d := range Differences {
		if len(d.Commands) == 0 || d.What == "" || d.Why == "" {
			t.Errorf("%+v is incomplete", d)
		}
		for _, name := range d.Commands {
			if c := ByName([]byte(name)); c == nil || c.Policy == Refused {
				t.Errorf("%s is not supported, so it cannot differ", name)
			}
		}
	}
}

// title is the name of a command as in the manual.
func title(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "|", " ")) }

var accessNames = [...]string{AccessRead: "read", AccessWrite: "write", AccessAdmin: "admin"}

const pageHead = `# Commands

Generated from the table in ` + "`command/`" + ` with ` + "`go generate ./...`" + `.

`

const pageRules = `
## How commands are executed

| commands | Ringmain's behaviour |
|---|---|
| Commands with one key | The server of the key executes the command. The client gets its reply unchanged. |
| ` + "`MGET`" + `, ` + "`MSET`" + `, ` + "`DEL`" + `, ` + "`UNLINK`" + `, ` + "`EXISTS`" + `, ` + "`TOUCH`" + ` | The keys can be on several servers. The servers execute their parts at the same time, and Ringmain merges the replies. If Ringmain already knows that one of these servers is down, it sends nothing and returns an error. |
| All other commands with several keys | All keys must be on one server. Otherwise, the reply is ` + "`CROSSSLOT Keys in request don't hash to the same slot …`" + `. Keys with the same hash tag, such as ` + "`{user1}:name`" + ` and ` + "`{user1}:mail`" + `, are always on the same server, and so are all keys that are [not spread](../applications.md#spread-only-what-is-named). |
| Commands for a whole database: ` + "`DBSIZE`" + `, ` + "`SCAN`" + `, ` + "`KEYS`" + `, ` + "`RANDOMKEY`" + `, ` + "`FLUSHDB`" + `, ` + "`FLUSHALL`" + `, ` + "`INFO`" + ` | All servers of the default pool, which is explained below, execute them. |
| Scripts and functions | They run on the server that has all their keys. When a client loads a script or function, all servers get it. If a server has lost a script, Ringmain loads it there again before it sends ` + "`EVALSHA`" + `. |
| Commands on locks and counters | If a [quorum](../quorums.md) stores the key, [special rules](../applications.md#keys-of-locks-and-counters) apply. |

**Default pool.** If you have several pools, some commands only use one of them: the pool of the route without a prefix. If a
listener has a ` + "`pool`" + ` of its own, this pool is the default pool for the listener's clients.

**Accounts** can use the commands that their ` + "`access`" + ` allows: ` + "`read`" + `, ` + "`write`" + ` (which includes ` + "`read`" + `), or ` + "`admin`" + ` (all commands).
They can also use those in their ` + "`allow_commands`" + `. Others return ` + "`NOPERM this user has no permissions to run the '…' command`" + `, and the cure. If a login is required and the client has not
logged in, the reply is ` + "`NOAUTH Authentication required.`" + `

**Messages.** Subscribers get messages that are published through any proxy, or directly on any server of the default pool. If a
script publishes a message on a server of another pool, nobody gets it. Send ` + "`PUBLISH`" + ` yourself instead, or give the script a key of
the default pool.

**Errors.** If a command needs several servers and one of them fails, the whole reply is an error. If the servers do not know a
command, the client gets the servers' error. Commands that Ringmain does not support return ` + "`ERR command '…' is not supported`" + `
with the reason. The tables below also give these reasons.

## Commands that are not on this page

This section is about commands of other modules and of newer releases. Ringmain asks a server about such a command
(` + "`COMMAND INFO`" + `), and remembers the answer for a minute. If the server does not know the command either, the reply is ` + "`ERR unknown command`" + `,
as in Redis. Otherwise, Ringmain sends it to the server that has all its keys. The client needs ` + "`access: read`" + ` if the server says that
the command only reads, and ` + "`access: write`" + ` if not. The command also works within ` + "`MULTI`" + `.

A command counts as blocking if the server says so, or if it has the option ` + "`BLOCK`" + ` with a number. A module can also block
without either, so its other commands run one at a time on a connection of their own, within ` + "`timeouts.slow`" + `. Those that it flags
as ` + "`fast`" + ` are pipelined.

Ringmain cannot forward some of these commands safely. They return ` + "`ERR command '…' is not supported`" + ` with the reason:

- commands without keys, and commands for which the server does not say exactly which arguments are keys;
- commands that the server marks as administrative or dangerous;
- commands that publish, subscribe, or change the state of a connection.

Accounts with a ` + "`key_prefix`" + ` can only use commands that are on this page. If you use modules, load the same modules on all servers
of a pool.

In the tables below, "since" is empty for the commands that Redis 7.0 has. † means that a command has not been tested with a real server:
its row follows the documentation of a newer version or of a module. All other commands are compared with Redis 7.0, Redis 8.0, Valkey 8.1 or Valkey 9.1.

## Differences from a single Redis

**Leftover keys** are copies that have stayed on a server after their keys have got another one. Clients cannot read them.

`

// guideLink matches a link in Differences, which is relative to docs.
var guideLink = regexp.MustCompile(`\]\(([\w-]+\.md)`)

// commandsPage returns the text of docs/reference/commands.md.
func commandsPage() string {
	var b strings.Builder
	b.WriteString(pageHead)
	writeSummary(&b)
	b.WriteString(pageRules)
	b.WriteString("| commands | difference | reason |\n|---|---|---|\n")
	for _, d := range Differences {
		names := make([]string, len(d.Commands))
		for i, name := range d.Commands {
			names[i] = title(name)
		}
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(names, ", "), guideLink.ReplaceAllString(d.What+" | "+d.Why, "](../$1"))
	}
	for _, g := range groups {
		writeGroup(&b, g.name)
	}
	return b.String()
}

// writeSummary writes how many commands are supported.
func writeSummary(b *strings.Builder) {
	served, refused := 0, 0
	for i := range table {
		switch c := &table[i]; {
		case c.IsContainer() && c.Policy == Refused: // only its subcommands count
		case c.Policy != Refused:
			served++
		default:
			refused++
		}
	}
	fmt.Fprintf(b, "Of %d commands and subcommands, %d are supported, ", served+refused, served)
	fmt.Fprintf(b, "and %d will not be supported.\n", refused)
}

// oldestTested is the oldest release of Redis that Ringmain is tested with. The page gives the version only of later commands.
const oldestTested = "7.0.0"

// writeGroup writes the table of a group of commands. Commands that are treated alike share a row.
func writeGroup(b *strings.Builder, name string) {
	heading := strings.ToUpper(name[:1]) + name[1:]
	fmt.Fprintf(b, "\n## %s\n\n| commands | since | supported | access | executed by, or why not supported |\n|---|---|---|---|---|\n", heading)
	var commands []*Command
	for i := range table {
		if c := &table[i]; c.Group == name && !(c.IsContainer() && c.Policy == Refused) {
			commands = append(commands, c)
		}
	}
	slices.SortFunc(commands, func(a, b *Command) int { return strings.Compare(title(a.Name), title(b.Name)) })
	var rows []string
	names := map[string][]string{} // by row
	for _, c := range commands {
		row := treatment(c)
		if names[row] == nil {
			rows = append(rows, row)
		}
		names[row] = append(names[row], title(c.Name))
	}
	for _, row := range rows {
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names[row], ", "), row)
	}
}

// treatment returns the cells of a command's row that follow its name.
func treatment(c *Command) string {
	since := strings.TrimSpace(c.Product + " " + c.Since)
	switch {
	case c.Product == Own:
		since = Own
	case c.Untested:
		since += " †"
	case c.Product == "" && slices.Compare(versionNumbers(c.Since), versionNumbers(oldestTested)) <= 0:
		since = ""
	}
	supported, explanation := "yes", executedBy[c.Policy]
	switch {
	case c.Policy == Refused:
		supported, explanation = "no", c.Reason
	case c.Policy == OnlyServer:
		supported, explanation = "with one node", explanation+"; with several, "+c.Reason
	}
	return strings.Join([]string{since, supported, accessNames[c.Access], explanation}, " | ")
}

// versionNumbers returns the parts of a version such as 7.0.0.
func versionNumbers(version string) []int {
	numbers := make([]int, 3)
	fmt.Sscanf(version, "%d.%d.%d", &numbers[0], &numbers[1], &numbers[2])
	return numbers
}

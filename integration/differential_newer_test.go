package integration

import (
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/redistest"
)

// newer reports whether the tests use a newer server than Redis 7.0. Ringmain's own replies are those of
// Redis 7.0, byte for byte. Newer servers word some of them differently.
func newer() bool { return !redistest.IsRedis70() }

// builtIn matches the list of modules in HELLO of servers with a built-in module. Ringmain lists none: few clients
// use the list.
var builtIn = regexp.MustCompile(`(?s)(\$7\r\nmodules\r\n)\*1\r\n[*%]\d\r\n\$4\r\nname\r\n.{1,80}?\$4\r\nargs\r\n\*0\r\n`)

// renamed reports whether the tests' server has another name for a field of INFO: Valkey calls redis_mode
// server_mode.
func renamed(field string) bool { return newer() && field == "redis_mode" }

// spelled returns the name of a command in lower case. Redis 8.0 has upper case for those of its modules.
func spelled(name string) string {
	if newer() {
		return strings.ToLower(name)
	}
	return name
}

// differsInNewer reports whether two replies differ only because the server is newer than Redis 7.0.
func (a *testbed) differsInNewer(args []string, got, want *difftest.Reply) bool {
	bothFail := got.IsError() && want.IsError()
	switch nameOf(args) {
	case "hello":
		// Newer servers check the syntax before they log in.
		return bothFail || withoutIdentity(got.Raw) == withoutIdentity(want.Raw) || got.IsError() && hasNUL(args)
	case "command|list":
		lower := *want
		lower.Elems = slices.Clone(want.Elems)
		for i := range lower.Elems {
			lower.Elems[i].Text = spelled(lower.Elems[i].Text)
		}
		return difftest.Superset(1)(got, &lower) == ""
	case "command|getkeys", "command|getkeysandflags":
		// Newer servers word errors differently, and do not guess the keys of some invalid requests.
		return bothFail || want.IsError() && a.fails(args[2:])
	case "client|list", "client|kill", "client|unblock", "client|pause":
		// Newer versions accept more arguments, and Valkey ignores some surplus ones. They refuse IDs that no client
		// can have.
		return got.IsError() || strings.Contains(want.Text, "client-id should be greater than 0")
	case "client|setname", "client|setinfo":
		return got.IsError() && hasNUL(args)
	case "latency|doctor":
		return difftest.Kind(got, want) == ""
	case "object|encoding":
		// Valkey stores short values together with their keys. Those of a tenant are longer because of the prefix.
		return a.tenant && got.Text == "raw" && want.Text == "embstr"
	case "lolwut":
		return want.IsError() // its arguments depend on the version
	}
	// Redis 8.0 names the commands of its modules in upper case.
	return bothFail && strings.EqualFold(got.Raw, want.Raw)
}

// hasNUL reports whether an argument contains a NUL byte. Newer servers check client names only up to the first one.
func hasNUL(args []string) bool { return strings.Contains(strings.Join(args, ""), "\x00") }

// laterFields matches the fields of CLUSTER INFO that Redis 7.0 does not have, and the length before them.
var laterFields = regexp.MustCompile(`(?m)^(?:[$=]\d+|cluster_(?:nodes_|voting_|slot_migration_|stats_\w*bytes_)\w*:.*)\r\n`)

// shardID matches the field that Valkey 9.1 adds to the only shard in CLUSTER SHARDS.
var shardID = regexp.MustCompile(`\$2\r\nid\r\n\$40\r\n[0-9a-f]{40}\r\n$`)

// fieldsOfRedis7 returns a reply without the fields that Redis 7.0 does not have.
func fieldsOfRedis7(name, reply string) string {
	switch {
	case name == "cluster|info":
		return laterFields.ReplaceAllString(reply, "")
	case name == "cluster|shards" && shardID.MatchString(reply):
		fewer := strings.NewReplacer("*1\r\n*6\r\n", "*1\r\n*4\r\n", "*1\r\n%3\r\n", "*1\r\n%2\r\n")
		return fewer.Replace(shardID.ReplaceAllString(reply, ""))
	}
	return reply
}

// unknownAlone matches the error of Redis 8.8 for an unknown command without arguments.
var unknownAlone = regexp.MustCompile(`(-ERR unknown command '\w+')\r\n`)

// inWordsOfRedis7 returns a server's replies with that error as Redis 7.0 words it.
func inWordsOfRedis7(replies string) string {
	if newer() {
		return unknownAlone.ReplaceAllString(replies, "$1, with args beginning with: \r\n")
	}
	return replies
}

// losesReplies reports whether a request must not follow another one in a pipeline. Redis 8.0 and Valkey 8.1 answer
// only the first of two failed logins.
func losesReplies(args []string) bool {
	name := nameOf(args)
	return newer() && (name == "auth" || name == "hello" && hasWord(args, "auth"))
}

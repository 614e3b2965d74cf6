package integration

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/testkit/difftest"
)

// mode tells how two replies are compared.
type mode struct {
	// compare returns how the replies got and want differ, "" if they do not. prev is the reference server's reply
	// to the previous request.
	compare func(prev, got, want *difftest.Reply) string
	// before returns a request to send first, whose reply is prev; nil if none is needed.
	before func(args []string) []string
	// loose is set if the request changes keys at random.
	loose bool
	// reason explains why the bytes may differ. It is empty if they must be equal (see exact).
	reason string
	// listed is set if the difference is documented.
	listed bool
}

func plain(m difftest.Mode) func(prev, got, want *difftest.Reply) string {
	return func(_, got, want *difftest.Reply) string { return m(got, want) }
}

var exact = mode{compare: plain(difftest.Exact)}

func unordered(size int) mode {
	return mode{compare: plain(difftest.Unordered(size)), reason: "Redis promises no order, and each server hashes with a seed of its own"}
}

// near allows numbers to differ by up to slack. But numbers smaller than the parameter from, such as -1 for a key without
// expiry, must be equal.
func near(slack, from int64, reason string) mode {
	return mode{compare: plain(difftest.Within(slack, from)), reason: reason}
}

// Replies with a time may differ by 5 seconds. These are the numbers for replies in seconds and in milliseconds.
const slackInSeconds, slackInMillis = 5, 5000

// ofTime is the reason for values that change between the two replies.
const ofTime = "time passes between the two servers' replies"

// knowsMore is the reason for lists of commands: the reference server has fewer commands, and lists them in the
// order of a hash table.
const knowsMore = "the proxy knows the commands of newer versions too"

const layers = "each server draws the layers of a vector set by chance"

// modes has the commands whose replies are not compared byte for byte.
var modes = map[string]mode{
	"sinter": unordered(1), "sunion": unordered(1), "sdiff": unordered(1), "smembers": unordered(1),
	"hkeys": unordered(1), "hvals": unordered(1), "hgetall": unordered(2), "keys": unordered(1),

	"ttl": near(slackInSeconds, 1, ofTime), "pttl": near(slackInMillis, 1, ofTime),
	"expiretime": near(slackInSeconds, 1_000, ofTime), "pexpiretime": near(slackInMillis, 1_000_000, ofTime),
	"httl": near(slackInSeconds, 1, ofTime), "hpttl": near(slackInMillis, 1, ofTime),
	"hexpiretime": near(slackInSeconds, 1_000, ofTime), "hpexpiretime": near(slackInMillis, 1_000_000, ofTime),
	"object|idletime": near(slackInSeconds, 0, ofTime), "time": {compare: sameTime, reason: ofTime},
	"lastsave":        near(60, 1_000, "each server has its own start"),
	"xpending":        near(slackInMillis, 0, "the idle time, of entries that are milliseconds old"),
	"xinfo|consumers": {compare: plain(difftest.Fields(slackInMillis, "idle", "inactive")), reason: ofTime},
	"xinfo|stream":    near(slackInMillis, 1_000_000_000_000, "times of delivery and of the consumers"),
	"xadd":            {compare: sameOrNow, loose: true, reason: "Redis makes up the ID from the time of day"},

	"client|id":         {compare: plain(difftest.Shape), reason: "each server numbers its own connections", listed: true},
	"hello":             {compare: plain(difftest.Fields(1<<30, "id")), reason: "the connection's number", listed: true},
	"info":              {compare: sameKind, reason: "two servers say different things of themselves", listed: true},
	"client|info":       {compare: sameKind, reason: "each has its own connections", listed: true},
	"client|list":       {compare: sameKind, reason: "each has its own connections", listed: true},
	"lolwut":            {compare: sameKind, reason: "a drawing by chance"},
	"command":           {compare: sameCommands(infoRows), reason: knowsMore, listed: true},
	"command|info":      {compare: sameCommands(infoRows), reason: knowsMore, listed: true},
	"acl|cat":           {compare: sameCategories, reason: knowsMore, listed: true},
	"acl|help":          {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"latency|histogram": {compare: sameKind, reason: "each server has its own times", listed: true},
	"latency|help":      {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"slowlog|help":      {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"memory|help":       {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"command|list":      {compare: plain(difftest.Superset(1)), reason: knowsMore, listed: true},
	"command|docs":      {compare: sameCommands(docsRows), reason: knowsMore + "; our summaries are our own words", listed: true},
	"command|count":     {compare: atLeast, reason: knowsMore, listed: true},
	"command|help":      {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"client|help":       {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"config|help":       {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"pubsub|help":       {compare: plain(difftest.Kind), reason: "the proxy tells what it serves itself", listed: true},
	"config|get":        {compare: configSubset, reason: "the proxy's configuration is not that of Redis", listed: true},
	"randomkey":         {compare: drawnKey, before: allKeys, reason: "Redis chooses by chance", listed: true},
	"scan":              {compare: part, before: allKeys, reason: "cursors and order are each server's own", listed: true},

	"vadd": {compare: plain(difftest.Exact), loose: true, reason: layers}, "vlinks": {compare: sameKind, reason: layers},
	"vinfo": {compare: plain(difftest.Shape), reason: layers}, "vrandmember": {compare: sameKind, reason: "Redis chooses by chance"},

	"fcall": {compare: sameCall, reason: "without keys a function runs as part of a script, which errors name", listed: true},

	"memory|usage": {compare: sameSize, reason: "the tables of a server's keys differ in size"},
	"dump":         {compare: sameDump, reason: "the order in a hash table is each server's own, and a stream keeps times"},

	"srandmember": drawn("SMEMBERS"), "spop": drawn("SMEMBERS"),
	"hrandfield": drawn("HGETALL"), "zrandmember": drawn("ZRANGE", "0", "-1", "WITHSCORES"),
	"sscan": scanned("SMEMBERS", 1), "hscan": scanned("HGETALL", 2), "zscan": scanned("ZRANGE", 2, "0", "-1", "WITHSCORES"),
}

// modeOf returns how the replies to a request are compared.
func modeOf(args []string) mode {
	name := nameOf(args)
	m, ok := modes[name]
	switch {
	case name == "sort" || name == "sort_ro":
		// BY nosort returns elements in no particular order, and so does ALPHA for texts that are equal up to a NUL byte.
		if hasWord(args, "by") || hasWord(args, "alpha") && !hasWord(args, "store") {
			return unordered(1)
		}
		return exact
	case name == "xadd":
		// With the ID *, Redis makes up an ID. If only a value is *, the loose comparison does no harm.
		if !slices.Contains(args, "*") {
			return exact
		}
	case name != "scan" && strings.HasSuffix(name, "scan") && len(args) > 2 && args[2] != "0":
		return mode{compare: part, before: m.before, reason: m.reason}
	case !ok:
		return exact
	}
	return m
}

// sameCommands compares descriptions of commands one by one, with subcommands separately. Ringmain may have more
// commands.
func sameCommands(rows func(v *difftest.Value, into map[string]string)) func(_, got, want *difftest.Reply) string {
	return func(_, got, want *difftest.Reply) string {
		if !got.IsAggregate() || got.Kind != want.Kind || len(got.Elems) < len(want.Elems) {
			return cmp.Or(difftest.Exact(got, want), "there are fewer")
		}
		g, w := map[string]string{}, map[string]string{}
		rows(&got.Value, g)
		rows(&want.Value, w)
		for name, text := range w {
			if g[name] == "" || g[name] != text && describesTheSame(name) {
				return name + " is described as " + g[name] + ", not " + text
			}
		}
		return ""
	}
}

// describesTheSame reports whether the tests' server describes a command as Ringmain does. Ringmain's descriptions
// are those of Redis 7.0, except for four commands that got more arguments later. Package command compares the newer
// commands with servers that have them.
func describesTheSame(name string) bool {
	return !newer() && name != "zrank" && name != "zrevrank" && name != "sismember" && name != "move"
}

// sameCategories compares replies to ACL CAT. The list of categories must be equal; lists of commands may be longer.
func sameCategories(_, got, want *difftest.Reply) string {
	if len(want.Elems) > 0 && want.Elems[0].Text == "keyspace" {
		return difftest.Exact(got, want)
	}
	return difftest.Superset(1)(got, want)
}

// infoRows collects the rows of COMMAND INFO. A null stands for an unknown command.
func infoRows(v *difftest.Value, into map[string]string) {
	for i := range v.Elems {
		row := &v.Elems[i]
		if row.Null || len(row.Elems) != 10 {
			into[fmt.Sprint("number ", i)] = row.String()
			continue
		}
		var text []string
		for k := 1; k < 9; k++ {
			text = append(text, difftest.SortedText(&row.Elems[k]))
		}
		into[spelled(row.Elems[0].Text)] = strings.Join(text, " ")
		infoRows(&row.Elems[9], into)
	}
}

// docsRows collects the rows of COMMAND DOCS, which are names and maps.
func docsRows(v *difftest.Value, into map[string]string) {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		row := &v.Elems[i+1]
		into[spelled(v.Elems[i].Text)] = difftest.SortedText(row, "summary", "complexity", "history", "replaced_by", "subcommands")
		for k := 0; k+1 < len(row.Elems); k += 2 {
			if row.Elems[k].Text == "subcommands" {
				docsRows(&row.Elems[k+1], into)
			}
		}
	}
}

// atLeast compares numbers. Ringmain's may be larger.
func atLeast(_, got, want *difftest.Reply) string {
	g, ok := got.Int()
	w, ok2 := want.Int()
	if !ok || !ok2 || got.Kind != want.Kind || g < w {
		return difftest.Exact(got, want)
	}
	return ""
}

// configSubset compares parameters. Ringmain may have fewer, with the same values.
func configSubset(_, got, want *difftest.Reply) string { return difftest.Superset(2)(want, got) }

func allKeys([]string) []string { return []string{"KEYS", "*"} }

// drawnKey compares replies to RANDOMKEY.
func drawnKey(prev, got, want *difftest.Reply) string {
	if why := difftest.Shape(got, want); why != "" || want.IsError() || want.Null {
		return why
	}
	return foreign(prev, &got.Value)
}

// sameKind compares the types only.
func sameKind(_, got, want *difftest.Reply) string { return difftest.Kind(got, want) }

// sameTime compares replies of TIME.
func sameTime(_, got, want *difftest.Reply) string {
	if why := difftest.Shape(got, want); why != "" || want.IsError() {
		return why
	}
	g, ok := got.Elems[0].Int()
	w, ok2 := want.Elems[0].Int()
	micros, ok3 := got.Elems[1].Int()
	if len(got.Elems) != 2 || !ok || !ok2 || !ok3 || g-w > slackInSeconds || w-g > slackInSeconds || micros < 0 || micros > 999_999 {
		return "the times differ by much"
	}
	return ""
}

// sameCall compares replies to FCALL, except for the place of an error.
func sameCall(_, got, want *difftest.Reply) string {
	if got.IsError() && got.Raw == strings.Replace(want.Raw, "@user_function:2", "@user_script:1", 1) {
		return ""
	}
	return difftest.Exact(got, want)
}

// sameOrNow compares stream IDs. Two IDs from the last few seconds count as equal.
func sameOrNow(_, got, want *difftest.Reply) string {
	g, gSeq, ok := strings.Cut(got.Text, "-")
	w, wSeq, ok2 := strings.Cut(want.Text, "-")
	if !ok || !ok2 || got.IsError() || want.IsError() || got.Text == want.Text {
		return difftest.Exact(got, want)
	}
	a := difftest.Value{Kind: ':', Text: g}
	b := difftest.Value{Kind: ':', Text: w}
	at, ok := a.Int()
	bt, ok2 := b.Int()
	if !ok || !ok2 || at < 1_000_000_000_000 || at-bt > slackInMillis || bt-at > slackInMillis || len(gSeq) > 3 || len(wSeq) > 3 {
		return "the IDs are not both of now"
	}
	return ""
}

// sameSize compares sizes in bytes.
func sameSize(_, got, want *difftest.Reply) string {
	g, ok := got.Int()
	w, ok2 := want.Int()
	if got.Kind != ':' || want.Kind != ':' || !ok || !ok2 {
		return difftest.Exact(got, want)
	}
	if g > w+w/2 || w > g+g/2 {
		return "the sizes differ by more than half"
	}
	return ""
}

// sameDump compares replies to DUMP. The first byte is the type: for hash tables (2, 4; 22 in Valkey 9; 24 in
// Redis 8) and streams (15, 19, 21) only the lengths are compared, as their order differs from server to server.
func sameDump(_, got, want *difftest.Reply) string {
	if want.Text != "" && strings.Contains("\x02\x04\x0f\x13\x15\x16\x18", want.Text[:1]) {
		return difftest.Length(got, want)
	}
	return difftest.Exact(got, want)
}

// reading returns a function for mode.before. The request that it returns consists of the command name, the key of
// the compared request, and more arguments.
func reading(name string, more []string) func(args []string) []string {
	return func(args []string) []string {
		key := ""
		if len(args) > 1 {
			key = args[1]
		}
		return append([]string{name, key}, more...)
	}
}

// drawn is the mode for commands that return random elements of a collection. Ringmain must return as many elements as
// Redis, and all of them must be in the collection. The previous request has read the collection.
func drawn(read string, more ...string) mode {
	compare := func(prev, got, want *difftest.Reply) string {
		if why := difftest.Shape(got, want); why != "" || got.IsError() || got.Null {
			return why
		}
		return foreign(prev, &got.Value)
	}
	return mode{compare: compare, before: reading(read, more), loose: true, reason: "Redis chooses by chance"}
}

// foreign describes an element of v that is not in the collection. It returns "" if there is none.
func foreign(collection *difftest.Reply, v *difftest.Value) string {
	if v.IsAggregate() {
		for i := range v.Elems {
			if why := foreign(collection, &v.Elems[i]); why != "" {
				return why
			}
		}
		return ""
	}
	if !has(&collection.Value, v.Text) {
		return "it was not there: " + v.Text
	}
	return ""
}

func has(v *difftest.Value, text string) bool {
	if !v.IsAggregate() {
		if v.Text == text {
			return true
		}
		// Redis 8 writes a score in one way in ZRANGE, and in another in ZSCAN.
		f, err := strconv.ParseFloat(text, 64)
		g, err2 := strconv.ParseFloat(v.Text, 64)
		return err == nil && err2 == nil && f == g
	}
	return slices.ContainsFunc(v.Elems, func(e difftest.Value) bool { return has(&e, text) })
}

// scanned is the mode for one step of a scan. If it is the last step on both servers, the elements must be equal;
// otherwise they must be in the collection.
func scanned(read string, size int, more ...string) mode {
	compare := func(prev, got, want *difftest.Reply) string {
		if why := part(prev, got, want); why != "" || got.IsError() || got.Elems[0].Text != "0" || want.Elems[0].Text != "0" {
			return why
		}
		return difftest.Unordered(size)(&difftest.Reply{Value: got.Elems[1]}, &difftest.Reply{Value: want.Elems[1]})
	}
	return mode{compare: compare, before: reading(read, more),
		reason: "cursors and order follow a hash table that each server seeds for itself"}
}

// part compares one step of a scan. The two servers may be at different positions, so the elements only have to be in
// the collection, which prev has.
func part(prev, got, want *difftest.Reply) string {
	if len(got.Elems) != 2 || len(want.Elems) != 2 {
		return difftest.Exact(got, want)
	}
	if _, ok := got.Elems[0].Int(); !ok || got.Elems[0].Kind != want.Elems[0].Kind || !got.Elems[1].IsAggregate() {
		return "the reply is not of the same types"
	}
	return foreign(prev, &got.Elems[1])
}

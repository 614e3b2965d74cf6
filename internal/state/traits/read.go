package traits

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// Asker sends a command to a server, and returns its reply in RESP2. An error reply is no error.
type Asker = func(args ...string) (reply []byte, err error)

const (
	// maxName limits the length of a name or value from a server, in bytes.
	maxName = 64
	// maxCommands limits how many of a server's commands are compared.
	maxCommands = 2000
)

// settingNames has the settings that Read asks for.
var settingNames = []string{"notify-keyspace-events", "save", "appendfsync", "stop-writes-on-bgsave-error", "databases",
	"replica-ignore-maxmemory", "replica-priority", "repl-diskless-load", "rdb-version-check", "busy-reply-threshold"}

// Questions returns the commands with which ReadAll begins. The caller owns the result.
func Questions() [][]string {
	return [][]string{{"INFO"}, append([]string{"CONFIG", "GET"}, settingNames...)}
}

// Read returns the traits in a server's reply to INFO, and asks for its settings. What the server refuses to tell stays unknown. After
// an error, the result has what INFO has told.
func Read(ask Asker, info serverinfo.Info) (Traits, error) {
	settings, err := Settings(ask, settingNames...)
	t := Traits{
		RunID: info.RunID(), Release: short(info.Release()), Compatible: short(info.Text("redis_version")), Modules: modulesIn(info),
		Memory:    Memory{Limit: info.Number("maxmemory"), Policy: short(info.Text("maxmemory_policy"))},
		Used:      info.Number("used_memory") - info.Number("mem_not_counted_for_evict"),
		Saving:    savingOf(info, settings),
		SaveFails: info.SaveFailed(),
		Swaps:     settings["repl-diskless-load"] == "swapdb",
	}
	t.LastDatabase = lastDatabaseIn(info)
	t.Hidden = hiddenAmong(settings)
	t.ModuleVersions = moduleVersionsIn(info)
	t.Databases, _ = strconv.Atoi(settings["databases"]) // 0 is unknown
	t.HasAllClients = info.Number("maxclients") > 0 && info.Number("connected_clients") >= info.Number("maxclients")
	if milliseconds, err := strconv.ParseUint(settings["busy-reply-threshold"], 10, 32); err == nil {
		t.BusyAfter = time.Duration(milliseconds) * time.Millisecond
	}
	t.TriesAnyFormat = settings["rdb-version-check"] == "relaxed"
	t.LimitsReplica = t.Memory.Limit > 0 && settings["replica-ignore-maxmemory"] == "no"
	needsSnapshots := settings["save"] != "" && settings["stop-writes-on-bgsave-error"] == "yes"
	t.StopsWrites = needsSnapshots && info.Text("rdb_last_bgsave_status") == "err" ||
		info.Text("aof_enabled") == "1" && info.Text("aof_last_write_status") == "err"
	if events, told := settings["notify-keyspace-events"]; told {
		t.Events = new(short(events))
	}
	if priority, err := strconv.Atoi(settings["replica-priority"]); err == nil {
		t.Priority = &priority
	}
	return t, err
}

// ReadAll is Read for a server of a node with replicas. earlier is the zero value, or a result that saves the questions whose answers
// only change with a restart or a module.
func ReadAll(ask Asker, earlier Traits) (Traits, error) {
	reply, err := ask("INFO")
	if err != nil {
		return Traits{}, err
	}
	info, isText := resp.Bulk(reply)
	if !isText {
		return Traits{}, fmt.Errorf("INFO returns %.100q", reply)
	}
	t, err := Read(ask, serverinfo.Info(info))
	if err != nil {
		return Traits{}, err
	}
	if t.RunID == earlier.RunID && slices.Equal(t.Modules, earlier.Modules) {
		t.Format, t.Commands = earlier.Format, earlier.Commands
		return t, nil
	}
	if reply, err = tell(ask, "FUNCTION", "DUMP"); err != nil { // unlike DUMP, it needs no key
		return Traits{}, err
	}
	t.Format = FormatOf(reply)
	if t.Commands, err = readCommands(ask); err != nil {
		return Traits{}, err
	}
	return t, nil
}

// tell returns nil if a server lacks or forbids a command, and an error if it refuses for the moment.
func tell(ask Asker, args ...string) ([]byte, error) {
	reply, err := ask(args...)
	text, isError := resp.ErrorText(reply)
	switch {
	case err != nil || !isError:
		return reply, err
	case resp.IsUnsupported(string(text)):
		return nil, nil
	}
	return nil, fmt.Errorf("%s: %.100s", args[0], text)
}

// readCommands returns the value of Traits.Commands. COMMAND LIST shows a renamed command under its original name, but COMMAND INFO
// does not find it there.
func readCommands(ask Asker) (found []string, _ error) {
	reply, err := tell(ask, "COMMAND", "LIST", "FILTERBY", "ACLCAT", "write")
	listed := elements(reply)
	if err != nil || len(listed) == 0 || len(listed) > maxCommands {
		return nil, err
	}
	names := []string{"exec", "multi", "ping", "publish", "select"} // a primary also sends these
	for _, element := range listed {
		text, _ := resp.Bulk(element)
		name, _, _ := strings.Cut(strings.ToLower(short(string(text))), "|")
		names = append(names, name)
	}
	slices.Sort(names)
	for part := range slices.Chunk(slices.Compact(names), 32) { // a large reply could make a full server evict
		reply, err := tell(ask, append([]string{"COMMAND", "INFO"}, part...)...)
		described := elements(reply)
		if err != nil || len(described) != len(part) {
			return nil, err
		}
		for i, name := range part {
			if !resp.IsNull(described[i]) {
				found = append(found, name)
			}
		}
	}
	return found, nil
}

// Settings returns the values of those settings that a server has and tells.
func Settings(ask Asker, names ...string) (map[string]string, error) {
	reply, err := ask(append([]string{"CONFIG", "GET"}, names...)...)
	values := map[string]string{}
	text, isError := resp.ErrorText(reply)
	switch {
	case isError && len(names) > 1 && strings.Contains(strings.ToLower(string(text)), "wrong number of arguments"): // before Redis 7
		for _, name := range names {
			one, failure := Settings(ask, name)
			maps.Copy(values, one)
			err = cmp.Or(err, failure)
		}
	case isError && !resp.IsUnsupported(string(text)):
		err = fmt.Errorf("CONFIG GET: %.100s", text)
	}
	for list := elements(reply); len(list) >= 2; list = list[2:] {
		name, _ := resp.Bulk(list[0])
		value, _ := resp.Bulk(list[1])
		values[string(name)] = string(value)
	}
	return values, err
}

// elements returns the elements of an array, or nil for any other reply.
func elements(reply []byte) (list [][]byte) {
	count, rest, _ := resp.Array(reply)
	for range count {
		element, after, err := resp.Element(rest)
		if err != nil {
			return nil
		}
		list = append(list, element)
		rest = after
	}
	return list
}

// lastDatabaseIn returns the highest database with keys, or 0.
func lastDatabaseIn(info serverinfo.Info) (last int) {
	for database := range info.Databases() {
		last = max(last, database.Number)
	}
	return last
}

func modulesIn(info serverinfo.Info) (names []string) {
	for field, value := range info.Fields() {
		first, _, _ := strings.Cut(value, ",")
		name, isNamed := strings.CutPrefix(first, "name=")
		if field == "module" && isNamed && name != "lua" { // Valkey lists its script engine, which others have built in
			names = append(names, short(name))
		}
	}
	slices.Sort(names)
	return names
}

func moduleVersionsIn(info serverinfo.Info) string {
	var modules []string
	for field, value := range info.Fields() {
		if nameAndVersion, _, _ := strings.Cut(value, ",api="); field == "module" {
			modules = append(modules, short(nameAndVersion))
		}
	}
	slices.Sort(modules)
	return strings.Join(modules, " ")
}

func savingOf(info serverinfo.Info, settings map[string]string) Saving {
	switch how := info.Saving(settings); {
	case how == serverinfo.SavesNothing:
		return SavesNothing
	case how == serverinfo.SavesSnapshots:
		return SavesSnapshots
	case info.LacksAppendOnlyFile():
		return SavesNoLog
	case how != serverinfo.SavesAppendOnly:
		return 0
	case settings["appendfsync"] == "no":
		return SavesLogUnsynced
	case settings["appendfsync"] == "always":
		return SavesLogAlways
	}
	return SavesLog
}

// short returns a copy of the beginning of a server's text.
func short(text string) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxName)], "?"))
}

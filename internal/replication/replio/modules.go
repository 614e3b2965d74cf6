package replio

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state/traits"
)

// This file finds out whether a primary has data of modules. A replica that lacks one exits when it loads a full copy with such data.

// findModuleKey is a script that looks at the keys of one SCAN from the cursor ARGV[2] in the database ARGV[1]. It returns the next cursor,
// or "" if a key has none of the types of Redis itself.
const findModuleKey = `redis.call('SELECT', ARGV[1])
local own = {none = 1, string = 1, list = 1, set = 1, zset = 1, hash = 1, stream = 1}
local page = redis.call('SCAN', ARGV[2], 'COUNT', 1000)
for _, key in ipairs(page[2]) do
  if not own[redis.call('TYPE', key).ok] then return '' end
end
return page[1]`

// pagesPerVet limits how many calls of findModuleKey one Vet makes, because a failover can wait for it.
const pagesPerVet = 30

// vetModules sets Result.UsesModules and Result.Search for a replica that lacks modules of a primary with some traits.
func vetModules(primary remote.Asker, op replset.Vet, source traits.Traits) (r replset.Result) {
	text, err := primary.Text("INFO", "commandstats", "persistence", "keyspace")
	info := serverinfo.Info(text)
	isUsed := func(command string) bool { return info.Calls(command) > 0 }
	hasUncountedKeys := info.Number("rdb_last_load_keys_loaded") > 0 || info.Calls("restore")+info.Calls("config|resetstat") > 0
	r.UsesModules = hasUncountedKeys && op.Replica.Keys > 0 || slices.ContainsFunc(op.Own.MissingCommands(source), isUsed)
	if r.Err = err; err != nil || r.UsesModules || !op.NeedsCopy {
		return r
	}
	if slices.Contains(op.Own.MissingModules(source), "search") {
		if r.UsesModules, r.Err = hasSearchIndex(primary); r.UsesModules || r.Err != nil {
			return r
		}
	}
	r.UsesModules, r.Search, r.Err = searchModuleKey(primary, info, op.Search)
	if remote.IsRefusal(r.Err) { // the account may run no script, so only the statistics can tell
		return replset.Result{}
	}
	return r
}

// hasSearchIndex reports whether RediSearch has an index. From version 2 on, a full copy has these beside the keys.
func hasSearchIndex(ask remote.Asker) (bool, error) {
	reply, err := ask("FT._LIST")
	return strings.HasPrefix(string(reply), "*") && !strings.HasPrefix(string(reply), "*0\r\n"), err
}

// searchModuleKey continues a search through all keys, in the databases that info lists. next is zero if it has reached the end, and
// otherwise where the next call should go on. If it has found a key, that is the same page again.
func searchModuleKey(ask remote.Asker, info serverinfo.Info, from replset.KeySearch) (found bool, next replset.KeySearch, _ error) {
	pages := 0
	for database := range info.Databases() {
		if database.Number < from.Database {
			continue
		}
		next = replset.KeySearch{Database: database.Number, Cursor: "0"}
		if database.Number == from.Database {
			next.Cursor = cmp.Or(from.Cursor, "0")
		}
		for {
			if pages++; pages > pagesPerVet {
				return false, next, nil
			}
			cursor, err := ask.Text("EVAL", findModuleKey, "0", strconv.Itoa(next.Database), next.Cursor)
			if err != nil || cursor == "" {
				return err == nil, next, err
			}
			if next.Cursor = cursor; cursor == "0" {
				break
			}
		}
	}
	return false, replset.KeySearch{}, nil
}

// failuresIn returns the failures in the section commandstats. The result is not nil.
func failuresIn(info serverinfo.Info) replset.Failures {
	failures := replset.Failures{}
	for field, figures := range info.Fields() {
		command, isCommand := strings.CutPrefix(field, "cmdstat_")
		if !isCommand || strings.HasSuffix(figures, "rejected_calls=0,failed_calls=0") {
			continue
		}
		for figure := range strings.SplitSeq(figures, ",") {
			name, digits, _ := strings.Cut(figure, "=")
			if n, _ := strconv.ParseUint(digits, 10, 62); n > 0 && (name == "rejected_calls" || name == "failed_calls") {
				failures[strings.Clone(command)] += int64(n)
			}
		}
	}
	return failures
}

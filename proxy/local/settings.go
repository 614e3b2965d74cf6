package local

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"ringmain/internal/command"
	"ringmain/resp"
)

// dataSettings has the server parameters that CONFIG SET can change with allow_config_set. Those about persistence and
// replication are left out, and so is maxmemory, which depends on each server's machine.
var dataSettings = setOf(dataSettingNames)

const dataSettingNames = `
	active-defrag-cycle-max active-defrag-cycle-min active-defrag-ignore-bytes active-defrag-max-scan-fields
	active-defrag-threshold-lower active-defrag-threshold-upper active-expire-effort activedefrag activerehashing
	busy-reply-threshold
	hash-max-listpack-entries hash-max-listpack-value hash-max-ziplist-entries hash-max-ziplist-value hll-sparse-max-bytes
	lazyfree-lazy-eviction lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del lazyfree-lazy-user-flush
	lfu-decay-time lfu-log-factor list-compress-depth list-max-listpack-size list-max-ziplist-size lua-time-limit
	maxmemory-eviction-tenacity maxmemory-policy maxmemory-samples notify-keyspace-events
	set-max-intset-entries set-max-listpack-entries set-max-listpack-value
	stream-node-max-bytes stream-node-max-entries tracking-table-max-keys
	zset-max-listpack-entries zset-max-listpack-value zset-max-ziplist-entries zset-max-ziplist-value`

// DataSettings returns the names of these parameters.
func DataSettings() []string { return strings.Fields(dataSettingNames) }

// serverSettings has the names of the server parameters that CONFIG GET shows. All these parameters are about how data
// is stored. Ringmain never shows other parameters: a newer server or a module can have parameters with passwords,
// paths or addresses.
var serverSettings = setOf(dataSettingNames + `
	aof-load-truncated aof-rewrite-incremental-fsync aof-timestamp-enabled aof-use-rdb-preamble appendfsync appendonly
	auto-aof-rewrite-min-size auto-aof-rewrite-percentage dynamic-hz hz io-threads io-threads-do-reads jemalloc-bg-thread
	maxmemory maxmemory-clients min-replicas-max-lag min-replicas-to-write min-slaves-max-lag min-slaves-to-write
	no-appendfsync-on-rewrite rdb-del-sync-files rdb-save-incremental-fsync rdbchecksum rdbcompression
	repl-backlog-size repl-backlog-ttl repl-timeout replica-ignore-maxmemory replica-lazy-flush replica-read-only
	replica-serve-stale-data sanitize-dump-payload save
	slave-ignore-maxmemory slave-lazy-flush slave-read-only slave-serve-stale-data stop-writes-on-bgsave-error`)

func setOf(words string) map[string]bool {
	names := map[string]bool{}
	for _, name := range strings.Fields(words) {
		names[name] = true
	}
	return names
}

const (
	// If the servers have different values for a parameter, CONFIG GET returns "mixed".
	mixed = "mixed"
	// databasesSetting is the number of databases. If some servers have fewer databases than others, Ringmain shows the
	// smallest number.
	databasesSetting = "databases"

	eventsSetting = "notify-keyspace-events"
	memorySetting = "maxmemory"
)

var (
	configGetID = command.ByName([]byte("config|get")).ID()
	configSetID = command.ByName([]byte("config|set")).ID()
)

// AsksServers returns what a command needs from the servers: settings is true if it needs their settings. Otherwise,
// databases is true if it needs their number of databases. Only CONFIG GET and CONFIG SET can need them.
func AsksServers(cmd *command.Command, args [][]byte) (settings, databases bool) {
	step := 1 // CONFIG GET has only patterns, but in CONFIG SET, a value follows each name
	switch id := cmd.ID(); {
	case id != configGetID && id != configSetID, len(args) > maxNames:
		return false, false
	case id == configSetID:
		step = 2
	}
	for i := 2; i < len(args) && !settings; i += step {
		pattern := args[i]
		if len(pattern) > maxPattern {
			continue
		}
		if step == 2 || !bytes.ContainsAny(pattern, "[*?") {
			name := strings.ToLower(string(pattern))
			settings, databases = serverSettings[name], databases || name == databasesSetting
			continue
		}
		for name := range serverSettings {
			settings = settings || command.MatchGlob(pattern, []byte(name), true)
		}
		databases = databases || command.MatchGlob(pattern, []byte(databasesSetting), true)
	}
	return settings, databases
}

// SetsOnServers reports whether a request is a CONFIG SET that names a parameter which allow_config_set covers.
func SetsOnServers(cmd *command.Command, args [][]byte) bool {
	for i := 2; i < len(args) && cmd.ID() == configSetID; i += 2 {
		if len(args[i]) <= maxPattern && dataSettings[strings.ToLower(string(args[i]))] {
			return true
		}
	}
	return false
}

// Settings combines the servers' replies to CONFIG GET *. Only one goroutine may use it. A nil
// Settings is empty.
type Settings struct {
	values   map[string]string
	answered bool   // at least one server has returned its settings
	failure  []byte // the first error, as a reply
}

// maxSetting is the maximum length of a value, in bytes. Settings with longer values are left out.
const maxSetting = 1 << 10

// Add adds a server's reply. The caller can reuse the slice afterwards. Add returns how many databases the server has, or
// 0 if that is unknown.
func (s *Settings) Add(reply []byte) (databases int) {
	values, ok := ReadSettings(reply)
	if !ok {
		if !resp.IsError(reply) {
			reply = []byte("-ERR a server's reply to CONFIG GET is of the wrong type\r\n")
		}
		s.Fail(bytes.Clone(reply))
		return 0
	}
	databases = int(min(parseCount(values[databasesSetting]), math.MaxInt32))
	delete(values, databasesSetting)
	if !s.answered {
		s.values, s.answered = values, true
		return databases
	}
	for name, value := range values {
		if before, ok := s.values[name]; ok {
			s.values[name] = combineSettings(name, before, value)
		} else {
			s.values[name] = value
		}
	}
	return databases
}

// Fail records the error reply of a server. A client only gets this error if no server has returned its settings.
func (s *Settings) Fail(reply []byte) {
	if s.failure == nil {
		s.failure = reply
	}
}

// ReadSettings parses a reply to CONFIG GET. It keeps the parameters in serverSettings and the
// number of databases. ok is false if the reply is not a list of pairs.
func ReadSettings(reply []byte) (values map[string]string, ok bool) {
	n, rest, ok := resp.Array(reply)
	if !ok {
		return nil, false
	}
	values = map[string]string{}
	for range n / 2 {
		var texts [2][]byte
		for i := range texts {
			element, after, err := resp.Element(rest)
			if err != nil {
				return nil, false
			}
			texts[i], _ = resp.Bulk(element)
			rest = after
		}
		if name := string(texts[0]); (serverSettings[name] || name == databasesSetting) && len(texts[1]) <= maxSetting {
			values[name] = string(texts[1])
		}
	}
	return values, true
}

// combineSettings returns the value that CONFIG GET shows if a parameter has the values a and b on two servers.
func combineSettings(name, a, b string) string {
	switch {
	case name == memorySetting:
		if a == "0" || b == "0" { // no limit
			return "0"
		}
		return strconv.FormatInt(addCounts(parseCount(a), parseCount(b)), 10)
	case a == b:
		return a
	case name == eventsSetting:
		return commonEvents(a, b)
	}
	return mixed
}

// allEvents are the event classes that the flag A stands for.
const allEvents = "g$lshzxetd"

// events returns the flags of notify-keyspace-events in the order that Redis uses, with allEvents in place of the flag A.
func events(flags string) string {
	flags = strings.ReplaceAll(flags, "A", allEvents)
	var out strings.Builder
	for _, flag := range allEvents + "nKEmocr" {
		if strings.ContainsRune(flags, flag) {
			out.WriteRune(flag)
		}
	}
	return out.String()
}

// commonEvents returns the flags that both a and b have. Only these events are sent by all servers. If neither K nor E is
// among the common flags, it returns "", because a server without these two flags sends no events.
func commonEvents(a, b string) string {
	b = events(b)
	common := strings.Map(func(flag rune) rune {
		if strings.ContainsRune(b, flag) {
			return flag
		}
		return -1
	}, events(a))
	if !strings.ContainsAny(common, "KE") {
		return ""
	}
	return strings.Replace(common, allEvents, "A", 1)
}

// SameSetting reports whether the two values a and b of a parameter have the same meaning.
func SameSetting(name, a, b string) bool {
	return a == b || name == eventsSetting && events(a) == events(b)
}

// parameters returns the settings. The map belongs to the caller.
func (s *Settings) parameters() Parameters {
	all := Parameters{}
	if s != nil {
		for name, value := range s.values {
			all[name] = value
		}
	}
	return all
}

// If no server has returned its settings, errorReply returns the first error. Otherwise, it returns nil.
func (s *Settings) errorReply() []byte {
	if s == nil || s.answered {
		return nil
	}
	return s.failure
}

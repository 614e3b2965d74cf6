package traits

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// This file says what an old or hosted server cannot do for a move, before there is another one to compare it with.

// ReportsAllFrom is the first version of Redis whose CLIENT TRACKING reports PERSIST, flushes and the streams that XGROUP creates.
const ReportsAllFrom = "6.0.7"

const eventsSetting = "notify-keyspace-events"

// comparedSettings has those that Compare needs, and INFO does not show.
var comparedSettings = []string{eventsSetting, "databases", "appendfsync", "save"}

// hiddenAmong returns the comparedSettings that are missing from a server's reply.
func hiddenAmong(settings map[string]string) (hidden []string) {
	for _, name := range comparedSettings {
		if _, told := settings[name]; !told {
			hidden = append(hidden, name)
		}
	}
	return hidden
}

// Uncompared returns sentences about a server with some Hidden settings, of which the first lacks its subject.
func Uncompared(hidden []string) string {
	text := fmt.Sprintf("does not show some settings in CONFIG GET, so Ringmain cannot compare them between old and new servers: %s. "+
		"Compare them yourself, as in the provider's console.", strings.Join(hidden, ", "))
	if slices.Contains(hidden, eventsSetting) {
		text += " Keyspace notifications, such as those of expired sessions, end with a move unless the new servers have them turned on."
	}
	return text
}

// usualDatabases is the number of databases of a server with default settings.
const usualDatabases = 16

// settingsToCopy returns a Limit for each setting on which applications seem to rely, and which a new server lacks by default.
func settingsToCopy(info serverinfo.Info, settings map[string]string) (limits []Limit) {
	if events := short(settings[eventsSetting]); strings.ContainsAny(events, "KE") {
		limits = append(limits, Limit{Text: fmt.Sprintf("has %s %q. Give the new servers the same setting: "+
			"otherwise, keyspace notifications, such as those of expired sessions, end with the move.", eventsSetting, events)})
	}
	if last := lastDatabaseIn(info); last >= usualDatabases {
		limits = append(limits, Limit{Text: fmt.Sprintf("has keys in database %d. Give the new servers the setting databases %d or more, "+
			"which needs their restart: otherwise, the move fails.", last, last+1)})
	}
	return limits
}

// GiverCommands returns a harmless use of each command without which a server's keys cannot move. key must not exist. The caller owns the result.
func GiverCommands(key string) [][]string {
	return [][]string{{"TYPE", key}, {"PTTL", key}, {"DUMP", key}, {"MEMORY", "USAGE", key}, {"CLIENT", "TRACKING", "OFF"}}
}

// CommandName returns the name of a command that a move tries, with its subcommand.
func CommandName(command []string) string {
	if command[0] == "MEMORY" || command[0] == "CLIENT" {
		return command[0] + " " + command[1]
	}
	return command[0]
}

// refusedForMove returns the names of the commands that a move needs on the server that gives the keys, and that this one refuses.
func refusedForMove(ask Asker) (names []string, _ error) {
	hello := []string{"HELLO", "2"} // which leaves the connection as it is
	for _, command := range slices.Concat([][]string{hello, {"SCAN", "0", "COUNT", "1"}}, GiverCommands("__ringmain:absent")) {
		reply, err := tell(ask, command...)
		if err != nil {
			return nil, err
		}
		if reply == nil {
			names = append(names, CommandName(command))
		}
	}
	return names, nil
}

// refusesCopies reports whether a server lacks or forbids the commands of a backup. SYNC has no harmless form, so it is only looked up.
func refusesCopies(ask Asker) (bool, error) {
	accepted, errOptions := tell(ask, "REPLCONF")
	described, errLookup := tell(ask, "COMMAND", "INFO", "sync")
	found := elements(described)
	return accepted == nil || len(found) == 1 && resp.IsNull(found[0]), cmp.Or(errOptions, errLookup)
}

// Limit is something that a server cannot do, or that its successors must do, too.
type Limit struct {
	// Text is as in a Weakness.
	Text string
	// StopsMove is set if no key can leave the server.
	StopsMove bool
}

// ReadLimits asks a server whose keys are to move. The result is empty for a current server with default settings.
func ReadLimits(ask Asker) (limits []Limit, _ error) {
	about, errAbout := tell(ask, "INFO")
	refused, errCommands := refusedForMove(ask)
	settings, errSettings := Settings(ask, comparedSettings...)
	if err := cmp.Or(errAbout, errCommands, errSettings); err != nil {
		return nil, err
	}
	const otherWay = `, or else stop the applications, and see "Copy the data to a new pool" in docs/move-in.md.`
	info, _ := resp.Bulk(about)
	switch release := short(serverinfo.Info(info).Release()); {
	case len(refused) > 0 && IsRedisBefore(release, "6.0"):
		limits = append(limits, Limit{"runs " + release + ", so its keys cannot move, and clients can use neither RESP3 nor CLIENT TRACKING. " +
			"Upgrade it to Redis 6.0 or later" + otherWay, true})
	case len(refused) > 0:
		text := "refuses " + strings.Join(refused, ", ") + ", so its keys cannot move"
		if slices.Contains(refused, "HELLO") {
			text += ", and clients cannot use RESP3"
		}
		limits = append(limits, Limit{text + ". Permit that" + otherWay, true})
	case IsRedisBefore(release, ReportsAllFrom):
		limits = append(limits, Limit{Text: "runs " + release + ", so a PERSIST ends a move, and an empty stream that XGROUP creates " +
			"meanwhile can stay behind. If applications use these, upgrade it to " + ReportsAllFrom + " or later."})
	}
	if refuses, err := refusesCopies(ask); refuses && err == nil { // hosted servers have their own errors for these
		limits = append(limits, Limit{Text: "refuses SYNC or REPLCONF, so ringmain backup fails until the move. Keep its own backups meanwhile."})
	}
	if hidden := hiddenAmong(settings); len(hidden) > 0 {
		limits = append(limits, Limit{Text: Uncompared(hidden)})
	}
	return append(limits, settingsToCopy(serverinfo.Info(info), settings)...), nil
}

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

// Limit is something that a server cannot do.
type Limit struct {
	// Text is as in a Weakness.
	Text string
	// StopsMove is set if no key can leave the server.
	StopsMove bool
}

// ReadLimits asks a server whose keys are to move. The result is empty for a current server that hides nothing.
func ReadLimits(ask Asker) (limits []Limit, _ error) {
	about, errAbout := tell(ask, "INFO", "server")
	hello, errHello := tell(ask, "HELLO", "2") // which leaves the connection as it is
	tracking, errTracking := tell(ask, "CLIENT", "TRACKING", "OFF")
	settings, errSettings := Settings(ask, comparedSettings...)
	if err := cmp.Or(errAbout, errHello, errTracking, errSettings); err != nil {
		return nil, err
	}
	const otherWay = `, or else stop the applications, and see "Copy the data to a new pool" in docs/migrate.md.`
	info, _ := resp.Bulk(about)
	switch release := short(serverinfo.Info(info).Release()); {
	case (hello == nil || tracking == nil) && IsRedisBefore(release, "6.0"):
		limits = append(limits, Limit{"runs " + release + ", so its keys cannot move, and clients can use neither RESP3 nor CLIENT TRACKING. " +
			"Upgrade it to Redis 6.0 or later" + otherWay, true})
	case hello == nil:
		limits = append(limits, Limit{"refuses HELLO, so its keys cannot move, and clients cannot use RESP3. Permit that command" + otherWay, true})
	case tracking == nil:
		limits = append(limits, Limit{"refuses CLIENT TRACKING, so its keys cannot move. Permit that command" + otherWay, true})
	case IsRedisBefore(release, ReportsAllFrom):
		limits = append(limits, Limit{Text: "runs " + release + ", so a PERSIST ends a move, and an empty stream that XGROUP creates " +
			"meanwhile can stay behind. If applications use these, upgrade it to " + ReportsAllFrom + " or later."})
	}
	if hidden := hiddenAmong(settings); len(hidden) > 0 {
		limits = append(limits, Limit{Text: Uncompared(hidden)})
	}
	return limits, nil
}

package admin

import (
	"fmt"
	"time"

	"ringmain/internal/admin/api"
)

// emptiedSpan is how long the loss of a server's keys stays a finding.
const emptiedSpan = 24 * time.Hour

// checkData reports the servers of a durable pool that have lost their keys, or have strays. now is the time of the reading.
func (d *poolFindings) checkData(now time.Time) {
	restore := func(s api.ServerState) string {
		return fmt.Sprintf("Server %s came back empty at %s UTC. See whether `ringmain rehome` finds copies, or restore a backup. "+
			"Let it save its data (`appendonly yes`).",
			s.Node, s.EmptiedAt.UTC().Format(time.DateTime))
	}
	d.addFor(levelWarning, "emptied", "back without {its|their} data: {its|their} earlier keys are lost.", restore, func(s api.ServerState) bool {
		return !s.EmptiedAt.IsZero() && now.Sub(s.EmptiedAt) < emptiedSpan
	})

	strays := 0
	for _, s := range d.Servers {
		strays += s.Strays
	}
	rehome := func(api.ServerState) string {
		return fmt.Sprintf("They may be the only copies. `ringmain rehome %s` brings them to their servers. No key moves until then.", d.Name)
	}
	text := fmt.Sprintf("holding %d strays: keys of other servers, which clients cannot see.", strays)
	if strays == 1 {
		text = "holding a stray: a key of another server, which clients cannot see."
	}
	d.addFor(levelWarning, "strays", text, rehome, func(s api.ServerState) bool { return s.Strays > 0 })
}

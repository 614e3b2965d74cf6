package integration

import (
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestLogSaysWithWhichDataAServerIsBack(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	const dump = "server has restarted with data from a dump"
	for name, c := range map[string]struct {
		options     []string
		saves, down bool // down: when Ringmain starts
		level, want string
	}{
		"dump":               {saves: true, level: "WARN", want: dump},
		"dump, down at once": {saves: true, down: true, level: "WARN", want: dump},
		"no dump":            {level: "INFO", want: "server has restarted without data"},
		"append-only file":   {options: durable, saves: true, level: "INFO", want: "the data of its append-only file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			list := []*redistest.Server{redistest.Start(t, c.options...)}
			mustDo(t, list[0], "SET", "k", "old")
			if c.saves {
				mustDo(t, list[0], "SAVE")
			}
			if c.down {
				list[0].Kill()
			}
			r := startFrom(t, sharedBy(list, 1))
			if c.down {
				eventually(t, "the server is down", func() bool { return r.log.contains("server is down") })
			} else if c.want != dump { // a dump is also reported if the server restarts before its first check
				awaitBadges(t, list, 1)
			}
			succeed(t, list[0].Restart())
			eventually(t, "the log says so", func() bool { return r.log.contains("level="+c.level, c.want, "node=a") })
			if c.want != dump && r.log.contains("dump") {
				t.Error("the log warns of a dump")
			}
		})
	}
}

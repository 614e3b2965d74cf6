package integration

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

var serverTime = regexp.MustCompile(`server_time_usec:\d+`)

// aheadByAnHour returns an address at which a server's INFO shows a wrong clock.
func aheadByAnHour(t *testing.T, s *redistest.Server) string {
	relay := redistest.StartRelay(t, s.Addr())
	relay.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
		return func(reply []byte) []byte {
			return serverTime.ReplaceAll(reply, fmt.Append(nil, "server_time_usec:", time.Now().Add(time.Hour).UnixMicro()))
		}
	})
	return relay.Addr()
}

func TestWrongClockIsNamedBeforeKeysEndEarly(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	primary := redistest.Start(t, noSyncDelay...)
	replica := aheadByAnHour(t, redistest.Start(t))
	warning := "clock of the server at " + replica
	p := startSole(t, durablePool, nodeWith(primary))
	storePlain(t, p.Addr())
	backup := filepath.Join(t.TempDir(), "backup")
	p.must("backup", backup, "--min-free", "0")
	p.prints(allIsWell, "status")

	p.write([]string{nodeWith(primary)[0] + " " + replica})
	p.prints(warning, "check", "--servers")
	p.prints(warning, "plan")
	p.prints(warning, "reload")
	p.advises("clock", "time service")
	p.must("status", "--wait", "1m")
	p.begin("restore", backup).ends(0, warning)
	p.prints(warning, "failover", "--from", primary.Addr())
}

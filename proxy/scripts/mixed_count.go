package scripts

import (
	"bytes"
	"log/slog"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/internal/wording"
	"ringmain/proxy/locate"
)

// MixedCounter is where an event loop counts mixed keys. Only this loop may use it.
type MixedCounter struct {
	List    *MixedList // of all loops
	Uses    *[metric.MixedKinds]uint64
	Scripts *Known
	Log     *slog.Logger
}

// CountKeys counts a request that names mixed keys.
func (c Checker) CountKeys(keys *locate.Keys, cmd *command.Command, args [][]byte) {
	kind, name := metric.MixedScript, args[1]
	switch {
	case ByText(cmd):
		digest := c.Counter.Scripts.For(args[1]).Digest
		name = digest[:]
	case ByDigest(cmd):
		name = loggedName(name)
	case Runs(cmd.ID()):
		kind, name = metric.MixedFunction, loggedName(name)
	default:
		kind, name = metric.MixedCommand, []byte(cmd.Name)
	}
	c.Count(c.PoolName(keys.First), kind, name, keys.Describe)
	if keys.Text == "" && !isRedissonProbe(cmd, args) {
		c.pairKeys(keys.First, cmd, args, kind, name)
	}
}

// loggedName returns a client's name for a script or function in lower case, and shortens it if it is long.
func loggedName(name []byte) []byte { return bytes.ToLower(name[:min(len(name), 64)]) }

// Count counts a use of mixed keys. For the first use by a command or script, it also logs the result of describe.
func (c Checker) Count(pool string, kind metric.Mixed, name []byte, describe func() string) {
	c.Counter.Uses[kind]++
	if !c.Counter.List.Count(pool, kind, name) {
		return
	}
	if use := describe(); c.Counter.List.Add(MixedSource{Pool: pool, Kind: kind, Name: string(name)}, use) {
		c.Counter.Log.Warn("keys that are used together may be on different servers: leave them out of the setting spread, or give them one hash tag and declare them in scripts",
			"pool", pool, kind.String(), string(name), "use", wording.LoggedText(c.Counter.Log, use), "client", c.Client.RemoteAddr())
	}
}

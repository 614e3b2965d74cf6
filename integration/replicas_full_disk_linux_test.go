package integration

import (
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// startWithRewrittenFile starts a server whose append-only file a rewrite has begun, as on any that has run for a while.
func startWithRewrittenFile(t *testing.T, options ...string) *redistest.Server {
	t.Helper()
	signal.Ignore(unix.SIGXFSZ) // servers inherit this, so a limit on their files acts like a full disk
	s := redistest.Start(t, slices.Concat(noSyncDelay, []string{"appendonly", "yes"}, options)...)
	execute(t, s, "BGREWRITEAOF")
	eventually(t, "the rewrite ends", func() bool { return hasPersistence(t, s, "aof_rewrite_in_progress:0") })
	return s
}

// fillDiskOf makes a server write only a part of a client's command, and returns the function that makes room again.
func (p *managedPool) fillDiskOf(s *redistest.Server) (free func()) {
	p.t.Helper()
	folder := execute(p.t, s, "CONFIG", "GET", "dir").([]any)[1].(string)
	files, err := filepath.Glob(filepath.Join(folder, "appendonlydir", "*.incr.aof"))
	succeed(p.t, err)
	file, err := os.Stat(files[len(files)-1])
	succeed(p.t, err)
	const room = 50_000 // bytes, enough for Ringmain's own writes
	var usual unix.Rlimit
	succeed(p.t, unix.Prlimit(s.Pid(), unix.RLIMIT_FSIZE, nil, &usual))
	succeed(p.t, unix.Prlimit(s.Pid(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: uint64(file.Size()) + room, Max: usual.Max}, nil))
	conn, err := redistest.Dial(p.Addr(), testTimeout)
	succeed(p.t, err)
	defer func() { _ = conn.Close() }()
	_, _ = conn.Do("SET", "large", strings.Repeat("x", 2*room), "PX", 1) // its reply may get lost in the failover
	p.await("the server refuses writes", func() bool {
		_, err := s.Do("PING")
		return err != nil
	})
	return func() {
		succeed(p.t, unix.Prlimit(s.Pid(), unix.RLIMIT_FSIZE, &usual, nil))
		eventually(p.t, "the server writes again", func() bool { return hasPersistence(p.t, s, "aof_last_write_status:ok") })
	}
}

// expectLoadableFile writes keys, and restarts a server as soon as status --wait allows.
func (p *managedPool) expectLoadableFile(s *redistest.Server) {
	p.t.Helper()
	p.must("status", "--wait", "1m")
	storePlain(p.t, p.Addr())
	for _, proxy := range p.proxies {
		proxy.Kill()
	}
	eventually(p.t, "the keys are in the file", func() bool { return hasPersistence(p.t, s, "aof_buffer_length:0") })
	s.Kill()
	succeed(p.t, s.Restart())
	expectEqual(p.t, "the keys in its file", len(keysOnServers(p.t, []*redistest.Server{s}, 0)), plainKeys)
}

func TestOnlyCopyIsRewrittenAfterAFullDiskThatNoProxyRemembers(t *testing.T) {
	t.Parallel()
	s := startWithRewrittenFile(t)
	p := startSole(t, durablePool, nodeWith(s))
	free := p.fillDiskOf(s)
	p.Kill()
	free()
	for range 2 {
		succeed(t, p.Restart())
		p.must("status", "--wait", "1m")
		expectEqual(t, "it has had one further rewrite", hasPersistence(t, s, "aof_rewrites:2"), true)
	}
	p.expectLoadableFile(s)
}

func TestFormerPrimaryIsRewrittenAfterItsFullDisk(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		primary, replica := startWithRewrittenFile(t), startWithRewrittenFile(t)
		p := start(t, durablePool, nodeWith(primary, replica))
		p.must("status", "--wait", "1m")
		free := p.fillDiskOf(primary)
		p.awaitServedBy(replica)
		p.advises("needs_rewrite", primary.Addr()+" has failed to write")
		free()
		p.expectLoadableFile(primary)
	})
}

func TestPlannedFailoverWaitsForARewriteThatOnlyTheOperatorMayBegin(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		primary, replica := startWithRewrittenFile(t), startWithRewrittenFile(t)
		p := start(t, durablePool, nodeWith(primary, replica))
		p.must("status", "--wait", "1m")
		execute(t, replica, "ACL", "SETUSER", "default", "-bgrewriteaof")
		_, _ = replica.Do("EVAL", "return redis.error_reply('MISCONF as after a failure between two looks')", 0)
		p.refuses("append-only file", "status", "--wait", "3s")
		p.advises("needs_rewrite", "+bgrewriteaof")
		p.refuses("append-only file", "failover", "--from", primary.Addr(), "--wait", "0s")
		p.prints("may not load", "failover", "--from", replica.Addr())
		storePlain(t, p.Addr())

		execute(t, replica, "ACL", "SETUSER", "default", "+bgrewriteaof")
		_, _ = replica.Do("BGREWRITEAOF") // the coordinator may have been quicker
		p.prints("the primary is "+replica.Addr(), "failover", "--from", primary.Addr())
	})
}

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
)

// crowd has imitated standbys. They send the servers what idle ones do, and the coordinator counts them and waits for their
// permits. But they take no seats, and ask no more often while a change is announced.
type crowd struct {
	cancel  context.CancelFunc
	work    sync.WaitGroup
	failure atomic.Pointer[error] // the latest one; they connect again
}

func (c *crowd) stop() {
	c.cancel()
	c.work.Wait()
}

// imitateStandbys starts n of them, within two seconds.
func imitateStandbys(ctx context.Context, s *sidecarSite, n int) *crowd {
	ctx, cancel := context.WithCancel(ctx)
	c := &crowd{cancel: cancel}
	keepUp := func(imitate func() error) {
		c.work.Go(func() {
			for pauseFor(ctx, rand.N(2*time.Second)); ctx.Err() == nil; pauseFor(ctx, followerAsks) {
				if err := imitate(); err != nil {
					c.failure.Store(&err)
				}
			}
		})
	}
	pollPause := min(max(2*time.Second, time.Duration(n)*100*time.Millisecond), 30*time.Second) // as in package fleet
	hasRosters := s.hasRosters()
	for i := range n {
		name := fmt.Sprintf("%s,file.%012x.0123456789abcdef..w", plansName, i) // see coordination.FileTag
		for _, server := range s.cache {
			keepUp(func() error {
				ask := askForPlan
				if hasRosters {
					ask = (&imitatedHolder{name: fmt.Sprintf("%016x", i)}).ask
				}
				return follow(ctx, server, config.DefaultPool().RefugeDatabase, name, new(atomic.Int32), ask)
			})
		}
		for _, server := range s.members {
			keepUp(func() error { return watchQuorumServer(ctx, server, pollPause*3/2) }) // a poll asks two of three
		}
	}
	return c
}

// rosterKey lists the holders of permits, in the refuge of each server.
const rosterKey = "__ringmain:roster"

// enterScript makes the same calls as a proxy's entry into a roster.
const enterScript = `if not redis.call('HGET', KEYS[1], 'id') then return 0 end
redis.call('HLEN', KEYS[1]) return redis.call('HSET', KEYS[1], ARGV[1], ARGV[2])`

// rosterEntries returns the number of fields in a server's roster, or 0 after an error.
func rosterEntries(server *redistest.Server) int {
	reply, _ := server.Do("EVAL", "redis.call('SELECT', ARGV[1]) return redis.call('HLEN', KEYS[1])", 1, rosterKey, config.DefaultPool().RefugeDatabase)
	n, _ := reply.(int64)
	return int(n)
}

// hasRosters is false before release 0.8.0.
func (s *sidecarSite) hasRosters() bool { return rosterEntries(s.cache[0]) > 0 }

// imitatedHolder is a standby's entry in the roster of one server. It belongs to one connection.
type imitatedHolder struct {
	name   string
	client any // the connection's id, or nil
}

// ask reads the entry and the plan. Without clients, a standby gives its permit back as soon as it sees a later epoch.
func (h *imitatedHolder) ask(conn *redistest.Conn) (err error) {
	if h.client == nil {
		if h.client, err = conn.Do("CLIENT", "ID"); err != nil {
			return err
		}
	}
	replies, err := repliesTo(conn, append([][]any{{"HGET", rosterKey, h.name}}, withTokens(readPlanHead)...))
	if err != nil {
		return err
	}
	head := strings.Fields(fmt.Sprint(replies[1]))
	if len(head) < 3 {
		return nil
	}
	if entry := fmt.Sprint(head[1], " ", head[2], " ", h.client); replies[0] != entry {
		return sendTogether(conn, withTokens([]any{"EVAL", enterScript, 1, rosterKey, h.name, entry}))
	}
	return nil
}

// The keys that the guards of package voting read.
const identityKey, settingsKey, quarantineKey = "__ringmain:quorum", "__ringmain:settings", "__ringmain:quarantine"

// These scripts make the same calls as the probe of package voting, and as a read of the members' reports.
const (
	probeScript = `redis.call('MGET', KEYS[1], KEYS[2], KEYS[3]) return redis.call('TIME')`
	pollScript  = `redis.call('MGET', KEYS[2], KEYS[3]) redis.call('GETRANGE', KEYS[1], 33, 65) return redis.call('GETRANGE', KEYS[1], 33, -1)`
)

// watchQuorumServer imitates a standby on one server of its quorum, until ctx ends. pollPause is the mean time between two polls.
func watchQuorumServer(ctx context.Context, server *redistest.Server, pollPause time.Duration) error {
	const probePause, probesPerExamination = 500 * time.Millisecond, 4
	conn, err := redistest.Dial(server.Addr(), 0)
	if err != nil {
		return err
	}
	defer conn.Close()
	for probes := 0; ctx.Err() == nil; probes++ {
		commands := [][]any{{"EVAL", probeScript, 3, identityKey, settingsKey, quarantineKey}}
		if probes%probesPerExamination == 0 {
			commands = append(commands, []any{"INFO"}, []any{"MGET", identityKey, settingsKey, quarantineKey}, []any{"PTTL", quarantineKey})
			for _, name := range []string{"appendonly", "appendfsync", "no-appendfsync-on-rewrite", "timeout"} {
				commands = append(commands, []any{"CONFIG", "GET", name})
			}
		}
		if rand.N(pollPause) < probePause {
			commands = append(commands, []any{"EVAL", pollScript, 3, "__ringmain:r:text:reports/main", identityKey, settingsKey})
		}
		if err := sendTogether(conn, withTokens(commands...)); err != nil {
			return err
		}
		pauseFor(ctx, probePause)
	}
	return nil
}

// withTokens adds a PING after each command, with which package backend checks that replies belong to their requests.
func withTokens(commands ...[]any) (all [][]any) {
	for _, command := range commands {
		all = append(all, command, []any{"PING", "RINGMAIN-0123456789ABCDEFGHIJK"})
	}
	return all
}

// sendTogether executes a pipeline, and drops the replies.
func sendTogether(conn *redistest.Conn, commands [][]any) error {
	_, err := repliesTo(conn, commands)
	return err
}

// repliesTo executes a pipeline, up to the first error.
func repliesTo(conn *redistest.Conn, commands [][]any) ([]any, error) {
	for _, command := range commands {
		if err := conn.Send(command...); err != nil {
			return nil, err
		}
	}
	replies, err := make([]any, len(commands)), conn.Flush()
	for i := 0; i < len(commands) && err == nil; i++ {
		replies[i], err = conn.Receive()
	}
	return replies, err
}

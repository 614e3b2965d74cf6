package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
)

// crowd has imitated standbys. They send the servers what idle ones do, and the coordinator counts them, but they take no seats.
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
	for i := range n {
		name := fmt.Sprintf("%s,file.%012x.0123456789abcdef..w", plansName, i) // see coordination.FileTag
		for _, server := range s.cache {
			keepUp(func() error {
				return follow(ctx, server, config.DefaultPool().RefugeDatabase, name, new(atomic.Int32))
			})
		}
		for _, server := range s.members {
			keepUp(func() error { return watchQuorumServer(ctx, server, pollPause*3/2) }) // a poll asks two of three
		}
	}
	return c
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
	for _, command := range commands {
		if err := conn.Send(command...); err != nil {
			return err
		}
	}
	err := conn.Flush()
	for i := 0; i < len(commands) && err == nil; i++ {
		_, err = conn.Receive()
	}
	return err
}

package quorums

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/pace"
	"ringmain/internal/redisconn"
)

// This file tells when the next server of a quorum may stop. One that has been away lacks the held locks until their holders extend
// them, and these locks would lose their majority with a further server.

const (
	// inFlight exceeds the time for which a vote can be on its way. It is the pause between the two looks at a lock, and how much earlier
	// a lock may end on one server than on the others.
	inFlight = 500 * time.Millisecond
	// A comparison fails after compareTimeout. It looks twice at no more than maxSuspects locks, whose keys have maxSuspectBytes.
	compareTimeout  = 5 * time.Second
	maxSuspects     = 10_000
	maxSuspectBytes = 16 << 20
	comparePage     = 500
)

// Lacking says what a quorum's servers lack of the held locks. votingFor is how long all of them have voted. After the longest TTL, each
// lock has ended or been extended, so the servers are no longer asked. Any goroutine may call it.
func (all *Quorums) Lacking(ctx context.Context, quorum string, votingFor time.Duration) api.LackingLocks {
	cfg, found := all.cfg(), api.LackingLocks{Quorum: quorum}
	q := cfg.Quorums[quorum]
	left := all.lockLife(ctx, cfg, quorum) - votingFor
	if q == nil || q.Embedded > 0 || left <= 0 {
		return found
	}
	login := all.Passwords.InForce((&runner{name: quorum}).login(), q.Auth.Password)
	if login == nil { // a reload has just removed the quorum
		return found
	}
	var err error
	found.Locks, err = countLacking(ctx, q.Nodes, func(server int) (redisconn.Client, error) {
		return clientWith(all.World, cfg, quorum, server, login.Password, login.Next)
	})
	if err != nil {
		found.Error = err.Error()
	}
	if found.Locks > 0 || err != nil {
		found.Seconds = int((left + time.Second - 1) / time.Second)
	}
	return found
}

// lockLife is LockLife, but includes the locks of proxies with a longer max_ttl.
func (all *Quorums) lockLife(ctx context.Context, cfg *config.Config, quorum string) time.Duration {
	life := LockLife(cfg, quorum)
	if q := all.current.Load().findRunner(quorum); q != nil && q.loop != nil {
		pace.OnLoop(ctx, all.World, q.loop, func() { life = max(life, q.set.LockLife()) })
	}
	return life
}

// countLacking returns the number of locks that a majority of the servers has and another one lacks. It changes nothing.
func countLacking(ctx context.Context, addresses []string, connect func(server int) (redisconn.Client, error)) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	c := comparison{addresses: addresses}
	for server := range addresses {
		client, err := connect(server)
		if err != nil {
			return 0, err
		}
		end := func() { _ = client.Close() }
		defer end()
		defer context.AfterFunc(ctx, end)()
		c.clients = append(c.clients, client)
	}
	n, err := c.count(ctx)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("the servers' locks could not be compared within %v", compareTimeout)
	}
	return n, err
}

// comparison has a client for each server of a quorum.
type comparison struct {
	addresses []string
	clients   []redisconn.Client
}

// gap is a server that lacks one acquisition of a lock.
type gap struct {
	server int
	grant  string
}

// count looks twice, because a lock that is just being taken, extended or released also differs between the servers.
func (c comparison) count(ctx context.Context) (n int, _ error) {
	suspects, err := c.search(ctx)
	if err != nil || len(suspects) == 0 {
		return 0, err
	}
	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-time.After(inFlight):
	}
	for companions := range slices.Chunk(slices.Collect(maps.Keys(suspects)), comparePage) {
		again, err := c.look(ctx, companions)
		if err != nil {
			return 0, err
		}
		for companion, gaps := range again {
			if slices.ContainsFunc(gaps, func(g gap) bool { return slices.Contains(suspects[companion], g) }) {
				n++
			}
		}
	}
	return n, nil
}

// search is look for all locks. Each held one is on some server of any majority.
func (c comparison) search(ctx context.Context) (map[string][]gap, error) {
	suspects, bytes := map[string][]gap{}, 0
	for server, client := range c.clients[:len(c.clients)/2+1] {
		for page, err := range redisconn.Scan(ctx, client, lock.CompanionOf("*"), comparePage) {
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.addresses[server], err)
			}
			found, err := c.look(ctx, page.Keys)
			if err != nil {
				return nil, err
			}
			for companion, gaps := range found {
				suspects[companion] = gaps
				bytes += len(companion)
			}
			if len(suspects) > maxSuspects || bytes > maxSuspectBytes {
				return nil, errors.New("too many locks differ between the servers to count them")
			}
		}
	}
	return suspects, nil
}

// readLocks returns the digest of the token, the grant and the remaining ms of each lock, or three empty values.
// KEYS: the companions. ARGV: the length of their prefix.
const readLocks = `local reply = {}
for _, name in ipairs(KEYS) do
  local key = string.sub(name, ARGV[1] + 1)
  local token, companion = redis.pcall('GET', key), redis.pcall('GET', name)
  local held = type(token) == 'string' and type(companion) == 'string'
  reply[#reply+1] = held and redis.sha1hex(token) or ''
  reply[#reply+1] = held and string.match(companion, '^%x*') or ''
  reply[#reply+1] = held and redis.call('PTTL', key) or 0
end
return reply`

// lockCopy is what one server has of a lock. It is zero if the lock is free there.
type lockCopy struct {
	digest, grant string
	left          time.Duration
}

// look reads some locks from all servers at once, and returns those that have gaps, by their companion.
func (c comparison) look(ctx context.Context, companions []string) (map[string][]gap, error) {
	if len(companions) == 0 {
		return nil, nil
	}
	command := []any{"EVAL", readLocks, len(companions)}
	for _, companion := range companions {
		command = append(command, companion)
	}
	command = append(command, len(lock.CompanionOf("")))
	replies, errs := make([][]any, len(c.clients)), make([]error, len(c.clients))
	var reads sync.WaitGroup
	for server, client := range c.clients {
		reads.Go(func() {
			reply, err := client.Do(ctx, command...).Slice()
			if err == nil && len(reply) != 3*len(companions) {
				err = errors.New("its reply has the wrong length")
			}
			if replies[server] = reply; err != nil {
				errs[server] = fmt.Errorf("%s: %w", c.addresses[server], err)
			}
		})
	}
	reads.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	found := map[string][]gap{}
	copies := make([]lockCopy, len(replies))
	for i, companion := range companions {
		for server, reply := range replies {
			digest, _ := reply[3*i].(string)
			grant, _ := reply[3*i+1].(string)
			ms, _ := reply[3*i+2].(int64)
			copies[server] = lockCopy{digest, grant, time.Duration(ms) * time.Millisecond}
		}
		if gaps := gapsIn(copies); gaps != nil {
			found[companion] = gaps
		}
	}
	return found, nil
}

// gapsIn returns the servers that lack a held lock. So does one that has missed an extension, because its copy ends too early.
func gapsIn(copies []lockCopy) (gaps []gap) {
	for _, held := range copies {
		var lefts []time.Duration
		for _, other := range copies {
			if other.digest == held.digest {
				lefts = append(lefts, other.left)
			}
		}
		majority := len(copies)/2 + 1
		if held.digest == "" || len(lefts) < majority {
			continue
		}
		slices.Sort(lefts)
		for server, own := range copies {
			if own.digest != held.digest || own.left < lefts[len(lefts)-majority]-inFlight {
				gaps = append(gaps, gap{server, held.grant})
			}
		}
		break
	}
	return gaps
}

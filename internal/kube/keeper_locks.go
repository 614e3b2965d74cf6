package kube

import (
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
)

// A server that has been away lacks the held locks, so its Pod must not be ready yet. When the chart's readiness probe first finds a
// process voting, it stores its run id under both of these keys, and fails while joiningKey exists. That expires after the longest
// TTL, so a healthy server does not depend on the Keeper, which only shortens its wait.
const (
	seenKey    = "__ringmain:seen"
	joiningKey = "__ringmain:joining"
)

const (
	// markSeen spares a server the wait. It leaves an empty one empty, or it could not be repaired. KEYS: identity, seenKey, joiningKey.
	markSeen = `if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end
redis.call('SET', KEYS[2], string.match(redis.call('INFO', 'server'), 'run_id:(%x+)'))
return redis.call('DEL', KEYS[3])`
	// keepJoining keeps the Pod of a superseded server unready, because the probe cannot ask the others. The key goes with the outdated data.
	// Like markSeen, it leaves an empty server empty. KEYS: identity, joiningKey.
	keepJoining = `if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end
return redis.call('SET', KEYS[2], 'superseded')`
	// endJoining ends the wait of the process ARGV[1]. KEYS: joiningKey.
	endJoining = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('DEL', KEYS[1])`
)

// admitNew lets the Pods of a quorum that has just been initialised be ready at once.
func (k *Keeper) admitNew(ctx context.Context, cfg *config.Config) {
	for server := range k.pods(cfg) {
		_, _ = k.send(ctx, cfg, server, "EVAL", markSeen, 3, voting.IdentityKey, seenKey, joiningKey) // or else admitReturned does
	}
}

// admitReturned lets the Pods that wait for the held locks be ready, unless a server lacks some.
func (k *Keeper) admitReturned(ctx context.Context) error {
	cfg, err := k.load()
	if err != nil {
		return err
	}
	pods, joining := k.pods(cfg), map[int]any{} // run ids, by server
	for server := range pods {
		switch runID, err := k.send(ctx, cfg, server, "GET", joiningKey); {
		case err == nil:
			joining[server] = runID
		case !errors.Is(err, redis.Nil):
			return err
		}
	}
	if len(joining) == 0 {
		return nil
	}
	switch lacking, err := k.Quorum.Lacking(ctx, cfg); {
	case err != nil:
		return fmt.Errorf("a server may lack held locks, for up to their max_ttl: %w", err)
	case lacking > 0:
		return errors.New("a server lacks held locks until they are extended or end, for up to their max_ttl")
	}
	for server, runID := range joining {
		if _, err := k.send(ctx, cfg, server, "EVAL", endJoining, 1, joiningKey, runID); err != nil {
			return err
		}
		k.Log.Info("a server has the held locks", "pod", pods[server])
	}
	return nil
}

// send executes one command on a new connection.
func (k *Keeper) send(ctx context.Context, cfg *config.Config, server int, command ...any) (any, error) {
	client, err := k.Quorum.Client(cfg, server)
	if err != nil {
		return nil, err
	}
	defer func() { _ = client.Close() }()
	reply, err := client.Do(ctx, command...).Result()
	if err != nil {
		return nil, fmt.Errorf("the server in Pod %s: %w", k.pods(cfg)[server], err)
	}
	return reply, nil
}

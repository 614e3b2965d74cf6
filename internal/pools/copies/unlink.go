package copies

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/remote/erase"
)

// The network can deliver a deletion long after ringmain clean has failed, when a reload, a restart or another proxy has moved the
// key back. So the server must have confirmed WATCH before the deletion is sent, and then refuses it if the key has a new value.

const (
	// unlinkBatch is the number of keys in one transaction. Redis 7 needs quadratic time to watch them.
	unlinkBatch = 256
	// unlinkAttempts limits the transactions for one batch. A key that expires also makes an attempt fail.
	unlinkAttempts = 32
)

// unlink deletes keys on the server to which the client is connected.
func (s *copySearch) unlink(ctx context.Context, client redisconn.Conn, keys []string) error {
	size := unlinkBatch
	if s.cfg.ByCluster() { // a transaction must not have keys of several hash slots
		size = 1
	}
	for batch := range slices.Chunk(keys, size) {
		if err := unlinkBatchOf(ctx, client, batch); err != nil {
			return err
		}
	}
	return nil
}

// unlinkBatchOf deletes keys that one command may name together.
func unlinkBatchOf(ctx context.Context, client redisconn.Conn, keys []string) error {
	for range unlinkAttempts {
		err := unlinkUnchanged(ctx, client, keys)
		if errors.Is(err, redis.Nil) {
			continue
		}
		if isReply(err) { // the server is full, or forbids transactions: only Guard.endLateWrites can stop this deletion
			return direct.Eraser(ctx, client).Keys(erase.Cleaned, keys...)
		}
		return err
	}
	return fmt.Errorf("another program keeps writing keys such as %q: stop it, and try again", addExamples(nil, keys)[0])
}

// unlinkUnchanged deletes keys in a transaction. It returns redis.Nil if one of them has changed meanwhile.
func unlinkUnchanged(ctx context.Context, client redisconn.Conn, keys []string) error {
	watch := []any{"watch"}
	for _, key := range keys {
		watch = append(watch, key)
	}
	if err := client.Do(ctx, watch...).Err(); err != nil {
		return err
	}
	var exec *redis.Cmd
	_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Do(ctx, "multi")
		err := direct.Eraser(ctx, p).Keys(erase.Cleaned, keys...)
		exec = p.Do(ctx, "exec")
		return err
	})
	if exec.Err() != nil {
		return exec.Err()
	}
	return err
}

package copies

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"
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
func (s *copySearch) unlink(ctx context.Context, client *redis.Conn, keys []string) error {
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
func unlinkBatchOf(ctx context.Context, client *redis.Conn, keys []string) error {
	for range unlinkAttempts {
		err := unlinkUnchanged(ctx, client, keys)
		if errors.Is(err, redis.Nil) {
			continue
		}
		if isReply(err) { // the server is full, or forbids transactions: only Guard.endLateWrites can stop this deletion
			return client.Unlink(ctx, keys...).Err()
		}
		return err
	}
	return fmt.Errorf("another program keeps writing keys such as %q: stop it, and try again", addExamples(nil, keys)[0])
}

// unlinkUnchanged deletes keys in a transaction. It returns redis.Nil if one of them has changed meanwhile.
func unlinkUnchanged(ctx context.Context, client *redis.Conn, keys []string) error {
	command := func(name string) []any {
		args := []any{name}
		for _, key := range keys {
			args = append(args, key)
		}
		return args
	}
	if err := client.Do(ctx, command("watch")...).Err(); err != nil {
		return err
	}
	var exec *redis.Cmd
	_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Do(ctx, "multi")
		p.Do(ctx, command("unlink")...)
		exec = p.Do(ctx, "exec")
		return nil
	})
	if exec.Err() != nil {
		return exec.Err()
	}
	return err
}

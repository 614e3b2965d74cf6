package direct

import (
	"context"
	"strings"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/remote/erase"
)

// Sender is a client, a connection or a pipeline.
type Sender interface {
	Do(ctx context.Context, args ...any) *redis.Cmd
}

// Eraser returns the means to delete keys through a Sender. It assumes a durable pool. A pipeline reports the errors of the server
// when it is executed.
func Eraser(ctx context.Context, to Sender) erase.Server {
	send := func(args ...string) error {
		command := make([]any, len(args))
		for i, arg := range args {
			command[i] = arg
		}
		command[0] = strings.ToLower(args[0]) // like all other commands of go-redis
		return to.Do(ctx, command...).Err()
	}
	return erase.Server{Durable: true, Send: send}
}

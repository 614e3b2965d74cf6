package direct

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
	"github.com/tidwall/redcon"

	"ringmain/internal/redisconn"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replio"
	"ringmain/internal/state/advice"
)

// Unfit is replio.Unfit for the server at an address. It also checks that the server replicates with TLS if the pool requires it.
func (a *Access) Unfit(ctx context.Context, address string) (reason string, err error) {
	err = a.Do(ctx, address, func(client redisconn.Client) error {
		why, err := replio.Unfit(AskerOf(ctx, client))
		if reason = advice.Clause(advice.Subject{}, why); reason != "" || err != nil || !a.At(address).Secure.Required() {
			return err
		}
		setting, err := client.ConfigGet(ctx, "tls-replication").Result()
		if setting["tls-replication"] == "no" {
			reason = "would connect to its primary without TLS: set tls-replication yes there"
		}
		return err
	})
	return reason, err
}

// ForeignData is replio.UnrelatedData for the servers at two addresses.
func (a *Access) ForeignData(ctx context.Context, replica, primary string) (reason string, err error) {
	err = a.Do(ctx, replica, func(atReplica redisconn.Client) error {
		return a.Do(ctx, primary, func(atPrimary redisconn.Client) error {
			why, err := replio.UnrelatedData(AskerOf(ctx, atReplica), AskerOf(ctx, atPrimary))
			reason = advice.Clause(advice.Subject{}, why)
			return err
		})
	})
	return reason, err
}

// AskerOf returns a function that sends commands through a client.
func AskerOf(ctx context.Context, client redisconn.Client) remote.Asker {
	return func(words ...string) ([]byte, error) {
		var args []any
		for _, word := range words {
			args = append(args, word)
		}
		reply, err := client.Do(ctx, args...).Result()
		var refusal redis.Error
		switch number, isNumber := reply.(int64); {
		case isNumber: // AppendAny would make it a string
			return redcon.AppendInt(nil, number), nil
		case err == nil, errors.Is(err, redis.Nil):
			return redcon.AppendAny(nil, reply), nil
		case errors.As(err, &refusal):
			return redcon.AppendError(nil, refusal.Error()), nil
		}
		return nil, err
	}
}

package direct

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
	"github.com/tidwall/redcon"

	"ringmain/internal/config"
	"ringmain/internal/redisconn"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replio"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/traits"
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

// SavedRole returns why no node may get the server at an address, or "". isNew is as for replio.FindSavedRole. A server that does not
// answer passes.
func (a *Access) SavedRole(ctx context.Context, address string) (reason string, isNew bool) {
	if a.Config.Accepts(config.SavedRoles) {
		return "", false
	}
	_ = a.Do(ctx, address, func(client redisconn.Client) (err error) {
		var role state.SavedRole
		if role, isNew, err = replio.FindSavedRole(AskerOf(ctx, client), address); role.IsCertain() {
			reason = advice.NewcomerWithSavedRole(config.HowToAccept(config.SavedRoles))
		}
		return err
	})
	return reason, isNew
}

// Misreading returns why the release at one address may not replicate the primary at another, or "". Servers that do not answer pass, and so
// does a primary that has lost this role.
func (a *Access) Misreading(ctx context.Context, replica, primary string) (reason string) {
	if a.Config.Accepts(config.MixedReleases) {
		return ""
	}
	info := func(address, section string) serverinfo.Info {
		text, _ := a.Words(ctx, address, "INFO", section)
		return serverinfo.Info(text)
	}
	reason = traits.Misreading(info(replica, "server").Release(), info(primary, "server").Release())
	if reason == "" || info(primary, "replication").Text("role") != "master" {
		return ""
	}
	return reason + ", or " + config.HowToAccept(config.MixedReleases)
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

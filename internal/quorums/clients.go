package quorums

import (
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/quorums/voting"
)

// PersistenceOf returns what the servers of a quorum persist.
func PersistenceOf(q *config.Quorum) voting.Persistence {
	switch {
	case q.Embedded > 0:
		return voting.Embedded
	case q.Persistent():
		return voting.FsyncAlways
	}
	return voting.None
}

// Client returns a client for one server of the quorum with the given name, outside of the event loops. server is
// the server's index in the configuration. The client connects when it is first used. The caller must close it.
func Client(cfg *config.Config, name string, server int) (*redis.Client, error) {
	q := cfg.Quorums[name]
	address := q.Nodes[server]
	t := health.Target{
		Username: q.Auth.Username, Password: q.Auth.Password.Reveal, NextPassword: q.Auth.NextPassword, Timeout: time.Duration(q.Timeouts.Connect),
	}
	t.Network, t.Address = health.SplitAddress(address)
	if q.Secure.On {
		secrets, err := credentials.ReadCertificates("quorums."+name+".tls", q.Secure.Files(), slog.New(slog.DiscardHandler), credentials.ForServers)
		if err != nil {
			return nil, err
		}
		t.TLS = func() *tls.Config { return secrets.For(address, &q.Secure) }
	}
	return health.NewClient(t), nil
}

// AskThrough returns a function that sends commands through the given client. Package voting uses this function
// to examine and initialise the server to which the client connects.
func AskThrough(ctx context.Context, client *redis.Client) voting.Ask {
	return func(args ...any) (any, error) { return client.Do(ctx, args...).Result() }
}

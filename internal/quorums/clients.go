package quorums

import (
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/credentials"
	"ringmain/internal/redisconn"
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
func Client(cfg *config.Config, name string, server int) (redisconn.Client, error) {
	auth := &cfg.Quorums[name].Auth
	return clientWith(realWorld{}, cfg, name, server, auth.Password.Reveal, auth.NextPassword)
}

// clientWith is Client in a World, and with other passwords, as in health.Target.
func clientWith(world World, cfg *config.Config, name string, server int, password func() string, next func([]string) (string, bool)) (redisconn.Client, error) {
	q := cfg.Quorums[name]
	address := q.Nodes[server]
	t := health.Target{
		Username: q.Auth.Username, Password: password, NextPassword: next, Timeout: time.Duration(q.Timeouts.Connect),
	}
	t.Network, t.Address = health.SplitAddress(address)
	t.Dial = world.Dialer(t)
	if q.Secure.On {
		secrets, err := credentials.ReadCertificates("quorums."+name+".tls", q.Secure.Files(), slog.New(slog.DiscardHandler), credentials.ForServers)
		if err != nil {
			return nil, err
		}
		t.TLS = func() *tls.Config { return secrets.For(address, &q.Secure) }
		t.OptionalTLS = q.Secure.Optional
	}
	return redisconn.New(t), nil
}

// AskThrough returns a function that sends commands through the given client. Package voting uses this function
// to examine and initialise the server to which the client connects.
func AskThrough(ctx context.Context, client redisconn.Client) voting.Ask {
	return func(args ...any) (any, error) { return client.Do(ctx, args...).Result() }
}

// LoginTrials returns a trial for each server of the quorums in cfg. loginOf is a method of credentials.Passwords.
func LoginTrials(cfg *config.Config, loginOf func(path string, s config.Secret) *credentials.Login) (trials []credentials.LoginTrial) {
	for name, q := range cfg.Quorums {
		login := loginOf((&runner{name: name}).login(), q.Auth.Password)
		for i, address := range q.Nodes {
			ping := func(ctx context.Context, password string) error {
				return pingWith(ctx, cfg, name, i, func() string { return password }, nil)
			}
			trials = append(trials, credentials.LoginTrial{Login: login, Server: address, Ping: ping})
		}
	}
	return trials
}

// pingWith sends PING on a new connection. Its other arguments are those of clientWith.
func pingWith(ctx context.Context, cfg *config.Config, name string, server int, password func() string, next func([]string) (string, bool)) error {
	client, err := clientWith(realWorld{}, cfg, name, server, password, next)
	if err != nil {
		return err
	}
	end := func() { _ = client.Close() }
	defer end()
	defer context.AfterFunc(ctx, end)()
	return client.Ping(ctx).Err()
}

package quorums

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/redisconn"
)

// LostServers returns an error with a line for each server that works now, and rejects the user, the first password or the TLS settings
// of next. For other passwords, see LoginTrials. It changes nothing, and any goroutine may call it. A server that hangs takes a few seconds.
func LostServers(ctx context.Context, now, next *config.Config, passwords *credentials.Passwords) error {
	var all []error
	for _, name := range slices.Sorted(maps.Keys(next.Quorums)) {
		was, is := now.Quorums[name], next.Quorums[name]
		if was == nil {
			continue
		}
		getsPassword := was.Auth.Password.Reveal() == "" && is.Auth.Password.Reveal() != ""
		if was.Auth.Username == is.Auth.Username && was.Secure == is.Secure && !getsPassword {
			continue
		}
		t, errs := trial{name, now, next, passwords}, make([]error, len(is.Nodes))
		var work sync.WaitGroup
		for i, address := range is.Nodes {
			if slices.Contains(was.Nodes, address) {
				work.Go(func() { errs[i] = t.try(ctx, address) })
			}
		}
		work.Wait()
		all = append(all, errs...)
	}
	return errors.Join(all...)
}

// trial compares two configurations of a quorum.
type trial struct {
	quorum    string
	now, next *config.Config
	passwords *credentials.Passwords
}

// try is LostServers for a server that is in both configurations. It tries next twice, because the server may just have been starting.
func (t trial) try(ctx context.Context, address string) error {
	if t.loss(ctx, address) == nil || t.logIn(ctx, t.now, address) != nil {
		return nil
	}
	return t.loss(ctx, address)
}

// loss returns an error if the login or the TLS settings of next keep Ringmain from a server, provided that it is up.
func (t trial) loss(ctx context.Context, address string) error {
	const lost = "quorums.%s.%s: the server at %s is in use, and would be lost: %s. %s"
	err := t.logIn(ctx, t.next, address)
	if cause := credentials.Rejection(err); cause != "" {
		return fmt.Errorf(lost, t.quorum, "auth", address, cause, "Correct this section, or give the server this login first")
	}
	was, is := t.now.Quorums[t.quorum].Secure, t.next.Quorums[t.quorum].Secure
	failure, _ := errors.AsType[net.Error](err)
	isSilent := failure != nil && failure.Timeout()
	switch {
	case err == nil, was == is, ctx.Err() != nil:
		return nil
	case !is.On && !isSilent:
		return fmt.Errorf(lost, t.quorum, "tls", address, "it expects TLS", "Keep this section, or switch the server first")
	case is.Required() && !was.Required() && t.answersPlainText(ctx, address): // it may take a handshake for an unfinished command
		return fmt.Errorf(lost, t.quorum, "tls", address, "it answers without TLS", "Correct the port, or switch the server first, with optional: true meanwhile")
	case !isSilent:
		return fmt.Errorf(lost, t.quorum, "tls", address, fmt.Sprintf("TLS fails (%.200s)", err),
			"Put the authority of the server's certificate into ca_file, and check server_name, cert_file and key_file")
	}
	return nil
}

// answersPlainText reports whether a server answers without TLS. It sends no password.
func (t trial) answersPlainText(ctx context.Context, address string) bool {
	target := health.Target{Timeout: time.Duration(t.now.Quorums[t.quorum].Timeouts.Connect)}
	target.Network, target.Address = health.SplitAddress(address)
	client := redisconn.New(target)
	defer func() { _ = client.Close() }()
	err := client.Ping(ctx).Err()
	_, isReply := errors.AsType[redis.Error](err)
	return err == nil || isReply
}

// logIn returns an error unless a new connection gets past TLS and the login, with any password that the quorum would try. The
// server's state, such as LOADING, does not matter.
func (t trial) logIn(ctx context.Context, cfg *config.Config, address string) error {
	q := cfg.Quorums[t.quorum]
	login := t.passwords.Draft((&runner{name: t.quorum}).login(), q.Auth.Password)
	err := pingWith(ctx, cfg, t.quorum, slices.Index(q.Nodes, address), login.Password, login.Next)
	if _, isReply := errors.AsType[redis.Error](err); isReply && credentials.Rejection(err) == "" {
		return nil
	}
	return err
}

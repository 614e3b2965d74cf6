package redisconn

import (
	"context"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
)

// Sentinel is a client of one Redis Sentinel. It is safe for concurrent use.
type Sentinel interface {
	sentinelCommands
	// Subscribe opens a connection of its own, which the caller must close. Errors appear in Subscription.ReceiveTimeout.
	Subscribe(ctx context.Context, channels ...string) Subscription
}

// sentinelCommands has the methods that Sentinel takes unchanged from redis.SentinelClient.
type sentinelCommands interface {
	GetMasterAddrByName(ctx context.Context, name string) *redis.StringSliceCmd
	Master(ctx context.Context, name string) *redis.MapStringStringCmd
	Replicas(ctx context.Context, name string) *redis.MapStringStringSliceCmd
	Close() error
}

// Subscription has the methods of redis.PubSub that Ringmain calls. Any goroutine may call Close, which interrupts ReceiveTimeout.
type Subscription interface {
	ReceiveTimeout(ctx context.Context, timeout time.Duration) (message any, err error)
	Ping(ctx context.Context, payload ...string) error
	Close() error
}

// SentinelOptions says how to connect to a sentinel.
type SentinelOptions struct {
	Address    string
	ClientName string
	// Dial and Credentials are called for each new connection, from any goroutine.
	Dial        func(ctx context.Context, network, address string) (net.Conn, error)
	Credentials func() (username, password string)
	// Timeout limits each dial, read and write, and the wait for the connection while another command has it.
	Timeout time.Duration
}

// NewSentinel returns a client with one connection for commands, which it opens on demand. It never sends a command twice. The caller
// must close it.
//
//go:noinline
func NewSentinel(o SentinelOptions) Sentinel {
	c := redis.NewSentinelClient(&redis.Options{
		Addr: o.Address, Dialer: o.Dial, CredentialsProvider: o.Credentials, ClientName: o.ClientName, Protocol: 2, DisableIdentity: true,
		DialTimeout: o.Timeout, ReadTimeout: o.Timeout, WriteTimeout: o.Timeout, PoolTimeout: o.Timeout,
		MaxRetries: -1, PoolSize: 1, DialerRetries: 1,
	})
	return sentinel{sentinelCommands: c, concrete: c}
}

// sentinel implements Sentinel. Both fields have the same value.
type sentinel struct {
	sentinelCommands
	concrete *redis.SentinelClient
}

func (s sentinel) Subscribe(ctx context.Context, channels ...string) Subscription {
	return s.concrete.Subscribe(ctx, channels...)
}

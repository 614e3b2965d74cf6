// Package redisconn offers the clients of go-redis as small interfaces, to keep the build short.
//
// redis.Client contains a weak.Pointer to itself. For that generic type, the compiler generates about 1,400 wrapper methods in each
// package that can reach redis.Client: through a field, a method's signature or an inlined function, even a private one. redis.Conn,
// Options, PubSub and SentinelClient all lead there. Replies, errors and redis.Pipeliner do not, so any package may use these.
//
// The constructors are marked go:noinline, because their callers would otherwise see the concrete types. None returns nil.
package redisconn

import (
	"context"
	"iter"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/scan"
)

// Commands has the methods of go-redis that Ringmain calls on a Client or a Conn. Add others as needed.
type Commands interface {
	Do(ctx context.Context, args ...any) *redis.Cmd
	Pipelined(ctx context.Context, add func(redis.Pipeliner) error) ([]redis.Cmder, error)

	ClientID(ctx context.Context) *redis.IntCmd
	ClientKillByFilter(ctx context.Context, filter ...string) *redis.IntCmd
	ClientList(ctx context.Context) *redis.StringCmd
	ClusterInfo(ctx context.Context) *redis.StringCmd
	ConfigGet(ctx context.Context, pattern string) *redis.MapStringStringCmd
	ConfigSet(ctx context.Context, name, value string) *redis.StatusCmd
	DBSize(ctx context.Context) *redis.IntCmd
	Exists(ctx context.Context, keys ...string) *redis.IntCmd
	Get(ctx context.Context, key string) *redis.StringCmd
	Info(ctx context.Context, sections ...string) *redis.StringCmd
	MGet(ctx context.Context, keys ...string) *redis.SliceCmd
	MSet(ctx context.Context, pairs ...any) *redis.StatusCmd
	Ping(ctx context.Context) *redis.StatusCmd
	Scan(ctx context.Context, cursor uint64, match string, count int64) *redis.ScanCmd
	ScriptExists(ctx context.Context, digests ...string) *redis.BoolSliceCmd
}

// Client is a client of one server. It connects on demand, also after a failure. It is safe for concurrent use.
type Client interface {
	Commands
	// Conn reserves one of the client's connections until the caller closes the result.
	Conn() Conn
	// Close closes all connections, so that pending commands fail at once.
	Close() error
}

// Conn is a single connection, which keeps the state of SELECT or WATCH because it never reconnects. It is not safe for concurrent use.
type Conn interface {
	Commands
	Select(ctx context.Context, database int) *redis.StatusCmd
	// Close returns the connection to its Client.
	Close() error
}

// New returns the client of health.NewClient, which has one connection and never sends a command twice. The caller must close it.
//
//go:noinline
func New(t health.Target) Client { return wrap(health.NewClient(t)) }

// NewPooled returns a client with several TCP connections, without a login or TLS. It never sends a command twice, and waits for each
// reply for at most timeout. The caller must close it.
//
//go:noinline
func NewPooled(address string, connections int, timeout time.Duration) Client {
	return wrap(redis.NewClient(&redis.Options{
		Addr: address, Protocol: 2, DisableIdentity: true, PoolSize: connections, ReadTimeout: timeout, MaxRetries: -1,
	}))
}

// Scan returns the pages of SCAN in the selected database. match can be "".
func Scan(ctx context.Context, c Commands, match string, count int64) iter.Seq2[scan.Page, error] {
	return scan.Pages(0, func(cursor uint64) ([]string, uint64, error) { return c.Scan(ctx, cursor, match, count).Result() })
}

// client implements Client. Both fields have the same value: embedding the concrete type would generate all its methods once more.
type client struct {
	Commands
	concrete *redis.Client
}

func wrap(c *redis.Client) Client { return client{Commands: c, concrete: c} }

func (c client) Conn() Conn { return c.concrete.Conn() }

func (c client) Close() error { return c.concrete.Close() }

package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/servererr"

	"github.com/redis/go-redis/v9"
)

// Target is a server that Ringmain checks, with the settings for these checks.
type Target struct {
	// Network and Address are the arguments of net.Dial. Network is "tcp" or "unix".
	Network, Address string
	Username         string
	// Password returns the current password. Any goroutine may call it. If Password is nil or returns "", Ringmain does
	// not log in.
	Password func() string
	// NextPassword returns the next password to try after the server has rejected the given passwords. If there is no
	// other password, the second result is false. NextPassword may block. It can be nil.
	NextPassword func(rejected []string) (string, bool)
	ClientName   string
	// NameSuffix returns a text that is appended to ClientName, each time when a connection gets its name. Any goroutine
	// may call it. It can be nil.
	NameSuffix func() string
	// TLS returns the TLS configuration for a new connection. If connections do not use TLS, it is nil.
	TLS func() *tls.Config
	// If OptionalTLS is set, a connection only uses TLS if the server does not answer in plain text.
	OptionalTLS bool
	// Resolved is called with the addresses of a host name before each connection, in the order in which they are tried. Any goroutine
	// may call it. It can be nil.
	Resolved func([]netip.Addr)
	// Dial opens a connection in place of the operating system, for example in a simulated network. It can be nil.
	Dial func(ctx context.Context) (net.Conn, error)
	// Timeout is the maximum duration of a whole probe, including the time to connect.
	Timeout time.Duration
	// If Replica is set, the server must be a replica, and its link to its primary must work. Otherwise, the server
	// must be a primary.
	Replica bool
	// If ReadOnly is set, a replica is accepted, too. But if the server has only just changed from a primary to a
	// replica, it counts as failed for demotionTime.
	ReadOnly bool
	// If AnyRole is set, both primaries and replicas are accepted. This is for Redis Clusters, where replicas redirect
	// commands to their primary.
	AnyRole bool
	// If Writable is set, the server must accept writes. If it refuses them because it cannot save its data (MISCONF),
	// it counts as down.
	Writable bool
	// UnusedKey, unless it is "", is a key that nobody sets. Each probe then ends with a write to it that changes nothing, so that it fails
	// while the server pauses writes.
	UnusedKey string
	// UsageInterval is the least time between two probes that also read the server's Usage. If it is 0, none does.
	UsageInterval time.Duration

	// probing is zero except in the copies that a Prober and an opening have.
	probing probing
}

// probing has what a Prober adds to its connections, see timedConn and patientConn.
type probing struct {
	world          World
	timeout, grace func() time.Duration
	heard          *atomic.Bool
}

// Quiet stops the client library from writing messages to standard error. These messages are not needed, because the
// outcome of a probe includes all errors.
var Quiet = sync.OnceFunc(func() { redis.SetLogger(silence{}) })

// silence is a logger that writes nothing.
type silence struct{}

func (silence) Printf(context.Context, string, ...any) {}

// bufferSize is the size of each of a client's two buffers, in bytes. Health checks often open new connections. If each
// connection had larger buffers, the heap of an idle process would soon be full of garbage. If a reply is longer than
// the buffer, the client only needs more system calls to read it.
const bufferSize = 1 << 10

// probeClient is the part of redis.Client that a Prober uses. The concrete type in a field or a method's signature would add seconds to
// the build of each package that uses a Prober: see package internal/redisconn.
type probeClient interface {
	Pipelined(ctx context.Context, add func(redis.Pipeliner) error) ([]redis.Cmder, error)
	Close() error
}

// loginConn is the part of redis.Conn that a Target uses. It is an interface for the same reason as probeClient.
type loginConn interface {
	Auth(ctx context.Context, password string) *redis.StatusCmd
	AuthACL(ctx context.Context, username, password string) *redis.StatusCmd
	ClientSetName(ctx context.Context, name string) *redis.BoolCmd
}

// NewClient returns a client with a single connection. The client opens this connection when it sends its first
// command. It never sends a command twice. The timeout t.Timeout applies to each command. The caller must close the
// client.
func NewClient(t Target) *redis.Client { return newClient(t, t.dial) }

func newClient(t Target, dial func(context.Context) (net.Conn, error)) *redis.Client {
	Quiet()
	return redis.NewClient(&redis.Options{
		OnConnect: func(ctx context.Context, conn *redis.Conn) error { return t.logIn(ctx, conn) },
		Protocol:  2, DisableIdentity: true,
		Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := dial(ctx)
			if err == nil && t.probing.world != nil {
				conn = timedConn{conn, t.probing.world, t.probing.timeout}
			}
			return conn, err
		},
		DialTimeout: t.Timeout, ReadTimeout: t.Timeout, WriteTimeout: t.Timeout, PoolTimeout: t.Timeout,
		MaxRetries: -1, PoolSize: 1, MaxActiveConns: 1, DialerRetries: 1,
		ReadBufferSize: bufferSize, WriteBufferSize: bufferSize,
		PipelineReadBufferSize: bufferSize, PipelineWriteBufferSize: bufferSize, // the default is 128 KiB
	})
}

// Connect opens a connection as for a probe, with TLS if the target has it, but does not log in. The caller must close it.
func (t *Target) Connect(ctx context.Context) (net.Conn, error) { return t.dial(ctx) }

// dial opens a connection. It uses TLS if the target has a TLS configuration.
func (t *Target) dial(ctx context.Context) (net.Conn, error) { return t.dialWithin(ctx, t.Timeout) }

// dialWithin is dial with another limit for the whole of it, including the TLS handshake. The socket still has t.Timeout.
func (t *Target) dialWithin(ctx context.Context, limit time.Duration) (net.Conn, error) {
	if t.OptionalTLS && t.TLS != nil {
		return t.dialEither(ctx, limit)
	}
	forSocket := ctx
	if t.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
		forSocket, cancel = context.WithTimeout(ctx, t.Timeout)
		defer cancel()
	}
	conn, err := t.connect(forSocket)
	if err != nil {
		return nil, err
	}
	if t.probing.world != nil {
		conn = &patientConn{Conn: conn, probing: t.probing}
	}
	if t.TLS == nil {
		return &refusedConn{Conn: conn}, nil
	}
	cfg := cmp.Or(t.TLS(), &tls.Config{})
	if cfg.ServerName == "" {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(t.Address)
	}
	secure := tls.Client(conn, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return &refusedConn{Conn: alertConn{secure}}, nil
}

// connect opens a socket. Of the addresses of a name, it chooses the same one as the connections for clients' commands. While
// the resolver fails, it uses the last known ones.
func (t *Target) connect(ctx context.Context) (net.Conn, error) {
	if t.Dial != nil {
		return t.Dial(ctx)
	}
	host, digits, _ := net.SplitHostPort(t.Address)
	port, noPort := strconv.ParseUint(digits, 10, 16)
	if _, notIP := netip.ParseAddr(host); t.Network != "tcp" || host == "" || notIP == nil || noPort != nil {
		return new(net.Dialer).DialContext(ctx, t.Network, t.Address)
	}
	ips, err := hostname.System.LookUp(ctx, host)
	if err != nil {
		return nil, err
	}
	if ips = hostname.Order(ips); t.Resolved != nil {
		t.Resolved(ips)
	}
	return hostname.Dial(ctx, &net.Dialer{}, ips, uint16(port))
}

// logIn logs in with AUTH, like the connections for clients' commands. With HELLO, the check could succeed although
// AUTH fails: HELLO accepts a password even if the server requires none. After the login, logIn sets the name of the
// connection, and ignores the error if the server refuses this name. The client library must not set the name itself:
// it would do so before AUTH, and servers that require a password would refuse this.
func (t *Target) logIn(ctx context.Context, conn loginConn) error {
	password := ""
	if t.Password != nil {
		password = t.Password()
	}
	err := t.auth(ctx, conn, password)
	for rejected := []string{password}; isRejection(err) && t.NextPassword != nil; {
		next, ok := t.NextPassword(rejected)
		if !ok {
			break
		}
		rejected = append(rejected, next)
		err = t.auth(ctx, conn, next)
	}
	if err != nil || t.ClientName == "" {
		return err
	}
	if err = conn.ClientSetName(ctx, t.name()).Err(); isReply(err) && !isFull(err) {
		return nil
	}
	return err
}

// name returns the name for a connection.
func (t *Target) name() string {
	if t.NameSuffix == nil {
		return t.ClientName
	}
	return t.ClientName + t.NameSuffix()
}

// auth logs in with AUTH. If there is no password, it does nothing.
func (t *Target) auth(ctx context.Context, conn loginConn, password string) error {
	var err error
	switch {
	case password == "":
	case t.Username == "":
		err = conn.Auth(ctx, password).Err()
	default:
		err = conn.AuthACL(ctx, t.Username, password).Err()
	}
	if isReply(err) {
		if text, _, repeats := strings.Cut(err.Error(), ", with args beginning with:"); repeats {
			return refusal(text)
		}
	}
	return err
}

// isRejection reports whether the server has rejected a password.
func isRejection(err error) bool {
	return isReply(err) && servererr.KindOf(err.Error()).RejectsPassword()
}

// refusal is an error reply without the arguments of the command. This is important for AUTH: if a server does not know
// this command, its full reply contains the password. refusal implements redis.Error.
type refusal string

func (r refusal) Error() string { return string(r) }

// RedisError implements redis.Error.
func (r refusal) RedisError() {}

// isReply reports whether err is an error reply from the server. Otherwise, it is an error of the connection.
func isReply(err error) bool {
	var reply redis.Error
	return errors.As(err, &reply)
}

// SplitAddress converts an address from the configuration to the arguments of net.Dial. The address is host:port or
// unix:/path.
func SplitAddress(address string) (network, at string) {
	if path, isUnix := strings.CutPrefix(address, "unix:"); isUnix {
		return "unix", path
	}
	return "tcp", address
}

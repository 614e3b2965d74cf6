package store

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/servererr"
	"ringmain/internal/store/delay"
)

// EtcdSettings are the settings of a Store in etcd.
type EtcdSettings struct {
	// Endpoints are the addresses of the members of the etcd cluster, as host:port.
	Endpoints []string
	// Username and Password are the login. If Username is "", Ringmain sends no login.
	Username string
	Password func() string
	// NextPassword returns a password that etcd has not rejected yet, or false if there is none. rejected has the
	// passwords that etcd has rejected. NextPassword may be nil.
	NextPassword func(rejected []string) (string, bool)
	// TLS returns the configuration for connections to a member; nil means no TLS.
	TLS func(address string) *tls.Config
	// Prefix is the beginning of the names of all keys.
	Prefix string
	// Timeout is how long a request waits for a member whose answers have been prompt. See delay.Waiter.
	Timeout time.Duration
}

// etcdMember is the receiver of a request.
type etcdMember struct {
	url   string // without a path
	token string // "" without a login
}

// The type etcd implements Store.
type etcd struct {
	set    EtcdSettings
	api    etcdGRPC
	member atomic.Uint32          // index of the endpoint to use, modulo the number of endpoints
	token  atomic.Pointer[string] // the token from the last login, or nil
	// failures counts the members that have failed in a row with this token.
	failures atomic.Uint32
	waiter   delay.Waiter
	// hasAnswered is set once a request has succeeded, which proves that gRPC gets through.
	hasAnswered atomic.Bool
}

// OpenEtcd returns a Store in etcd. The Store connects to etcd when it is first used. After a failure, it uses the
// next member of the etcd cluster.
func OpenEtcd(set EtcdSettings) Store {
	return &etcd{set: set, api: newEtcdGRPC(&set)}
}

// dialTimeout limits a dial with its handshake, which goes on when its request has been given up.
const dialTimeout = 5 * time.Second

// client adds the dialler and TLS to a transport.
func (set *EtcdSettings) client(transport *http.Transport) *http.Client {
	connect := func(ctx context.Context, address string, cfg *tls.Config) (net.Conn, error) {
		for _, other := range set.Endpoints { // the resolver may fail together with this member
			if other != address {
				hostname.System.Prepare(other)
			}
		}
		return hostname.System.Connect(ctx, address, max(set.Timeout, dialTimeout), cfg)
	}
	transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return connect(ctx, address, nil) }
	if set.TLS != nil {
		transport.DialTLSContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			cfg := set.TLS(address).Clone()
			cfg.NextProtos = []string{"h2"}
			return connect(ctx, address, cfg)
		}
	}
	return &http.Client{Transport: transport}
}

// Register implements Store.
func (e *etcd) Register(name string) Register { return &etcdRegister{e, []byte(e.set.Prefix + name)} }

// Close implements Store.
func (e *etcd) Close() error {
	e.waiter.Close()
	e.api.CloseIdleConnections()
	return nil
}

// etcdRefusal is the text with which etcd has refused a request.
type etcdRefusal string

func (r etcdRefusal) Error() string { return fmt.Sprintf("%.200q", string(r)) }

// says reports whether err is a refusal with one of the reasons.
func says(err error, reasons ...string) bool {
	refusal, _ := errors.AsType[etcdRefusal](err)
	for _, reason := range reasons {
		if strings.Contains(string(refusal), reason) {
			return true
		}
	}
	return false
}

// wrongLogin is the reason that etcd gives for a wrong username or password.
const wrongLogin = "authentication failed"

// etcdRequest sends one request. If it has been given up, it may still be running.
type etcdRequest func(context.Context, etcdMember) error

// call makes a request to the current member. It never repeats one that may have had an effect.
func (e *etcd) call(ctx context.Context, request etcdRequest) error {
	member := e.member.Load()
	endpoint := e.set.Endpoints[int(member)%len(e.set.Endpoints)]
	err := e.attempt(ctx, endpoint, request)
	if err == nil {
		e.failures.Store(0)
		e.hasAnswered.Store(true)
		return nil
	}
	isFirst := e.member.CompareAndSwap(member, member+1) // this member may be down, or have no leader
	if isFirst && !says(err, "permission denied") {
		e.doubtToken()
	}
	switch {
	case says(err, wrongLogin):
		return fmt.Errorf("etcd %w", servererr.ErrLoginRejected)
	case says(err, "user name is empty") && e.set.Username == "":
		return errors.New("etcd requires a login: set topology.etcd.auth")
	case says(err, "permission denied"):
		return fmt.Errorf("etcd at %s denies access: grant the account of topology.etcd.auth, or of the client certificate, readwrite on the prefix %q", endpoint, e.set.Prefix)
	case errors.Is(err, errNotEtcd) || !e.hasAnswered.Load() && ctx.Err() == nil && suggestsOtherProtocol(err):
		return fmt.Errorf("etcd at %s does not answer gRPC: check topology.etcd.endpoints and topology.etcd.tls, "+
			"and that a reverse proxy, if any, passes HTTP/2 (%w)", endpoint, err)
	}
	return fmt.Errorf("etcd at %s: %w", endpoint, err)
}

// suggestsOtherProtocol reports whether a request has reached a server, but no etcd. Servers of HTTP/1 refuse gRPC in many ways.
func suggestsOtherProtocol(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return (op == nil || op.Op != "dial") && !errors.As(err, new(*net.DNSError)) && !errors.As(err, new(*tls.CertificateVerificationError)) &&
		!errors.Is(err, delay.ErrLate) && !errors.Is(err, context.DeadlineExceeded) && !says(err, "etcdserver:")
}

// attempt makes a request, and waits for it as long as this member's recent delays suggest.
func (e *etcd) attempt(ctx context.Context, endpoint string, request etcdRequest) error {
	return e.waiter.Do(ctx, endpoint, e.set.Timeout, func(ctx context.Context) error {
		err := e.withLogin(ctx, endpoint, request)
		if err != nil {
			e.api.CloseIdleConnections() // HTTP/2 would keep a connection that hangs
		}
		return err
	})
}

// doubtToken counts the failure of a member, and forgets the token once all members have failed. etcd does not refuse a token from
// a later position in its log than its own, as after a restore or a replacement: it never answers.
func (e *etcd) doubtToken() {
	failures := e.failures.Add(1)
	if int(failures) >= len(e.set.Endpoints) {
		e.token.Store(nil)
	}
}

// withLogin makes a request. If etcd refuses it for want of a valid token, withLogin logs in, and makes it again.
func (e *etcd) withLogin(ctx context.Context, endpoint string, request etcdRequest) error {
	to := etcdMember{url: "http://" + endpoint}
	if e.set.TLS != nil {
		to.url = "https://" + endpoint
	}
	if token := e.token.Load(); token != nil {
		to.token = *token
	}
	err := request(ctx, to)
	// Without a token, etcd takes the name in the client certificate for the user.
	needed := says(err, "user name is empty", "invalid auth token", "revision of auth store is old") ||
		to.token == "" && says(err, "permission denied", "user name not found")
	if !needed || e.set.Username == "" {
		return err
	}
	e.token.Store(nil)
	var rejected []string
	for password, more := e.set.Password(), true; more; password, more = e.set.NextPassword(rejected) {
		to.token, err = e.api.logIn(ctx, etcdMember{url: to.url}, e.set.Username, password) // etcd refuses even a login with an expired token
		if !says(err, wrongLogin) || e.set.NextPassword == nil {
			break
		}
		rejected = append(rejected, password)
	}
	if err != nil {
		return err
	}
	e.token.Store(&to.token)
	e.failures.Store(0)
	return request(ctx, to)
}

// etcdRegister keeps the text of a Register in a key of etcd. The revision of the text is the key's mod_revision:
// the revision of etcd in which the key was last changed.
type etcdRegister struct {
	*etcd
	key []byte
}

// Load implements Register.
func (r *etcdRegister) Load(ctx context.Context) (string, uint64, error) {
	var text string
	var revision uint64
	err := r.call(ctx, func(ctx context.Context, to etcdMember) (err error) {
		text, revision, err = r.api.load(ctx, to, r.key)
		return err
	})
	if err != nil {
		return "", 0, err
	}
	return text, revision, nil
}

// Swap implements Register. A second attempt would take the effect of the first one for that of another proxy.
func (r *etcdRegister) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	var next uint64
	var swapped bool
	err := r.call(ctx, func(ctx context.Context, to etcdMember) (err error) {
		next, swapped, err = r.api.swap(ctx, to, r.key, revision, text)
		return err
	})
	if err != nil {
		return 0, false, err
	}
	return next, swapped, nil
}

package store

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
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

// etcdAPI is one of the two interfaces on the client address of etcd. DESIGN.md says why Ringmain has both, and not the official
// client. Each method sends one request, and never repeats it.
type etcdAPI interface {
	logIn(ctx context.Context, to etcdMember, username, password string) (token string, err error)
	load(ctx context.Context, to etcdMember, key []byte) (text string, revision uint64, err error)
	swap(ctx context.Context, to etcdMember, key []byte, revision uint64, text string) (next uint64, swapped bool, err error)
	CloseIdleConnections()
}

// etcdMember is the receiver of a request.
type etcdMember struct {
	url   string // without a path
	token string // "" without a login
}

// The type etcd implements Store.
type etcd struct {
	set    EtcdSettings
	apis   [2]etcdAPI
	api    atomic.Uint32          // index of the API that has worked last
	member atomic.Uint32          // index of the endpoint to use, modulo the number of endpoints
	token  atomic.Pointer[string] // the token from the last login, or nil
	// failures counts the members that have failed in a row with this token.
	failures atomic.Uint32
	waiter   delay.Waiter
}

// OpenEtcd returns a Store in etcd. The Store connects to etcd when it is first used. After a failure, it uses the
// next member of the etcd cluster.
func OpenEtcd(set EtcdSettings) Store {
	return &etcd{set: set, apis: [2]etcdAPI{newEtcdGRPC(&set), etcdJSON{set.client(&http.Transport{MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Minute})}}}
}

// dialTimeout limits a dial with its handshake, which goes on when its request has been given up.
const dialTimeout = 5 * time.Second

// client adds the dialler and TLS to a transport. protocols are those to offer in the TLS handshake.
func (set *EtcdSettings) client(transport *http.Transport, protocols ...string) *http.Client {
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
			cfg.NextProtos = protocols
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
	for _, api := range e.apis {
		api.CloseIdleConnections()
	}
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
type etcdRequest func(context.Context, etcdAPI, etcdMember) error

// call makes a request to the current member. If anyAPI is set, the request must be repeatable, because call also tries the
// other API, and keeps it if it works.
func (e *etcd) call(ctx context.Context, anyAPI bool, request etcdRequest) error {
	member, api := e.member.Load(), e.api.Load()
	endpoint := e.set.Endpoints[int(member)%len(e.set.Endpoints)]
	err := e.attempt(ctx, e.apis[api], endpoint, request)
	if err == nil {
		e.failures.Store(0)
		return nil
	}
	if anyAPI && !says(err, wrongLogin) && !errors.Is(err, delay.ErrLate) && ctx.Err() == nil {
		other := e.attempt(ctx, e.apis[1-api], endpoint, request)
		if other == nil {
			e.api.Store(1 - api)
			return nil
		}
		if says(other, "etcdserver:") && !says(err, "etcdserver:") { // only the other API has reached etcd
			err = other
		}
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
	}
	return fmt.Errorf("etcd at %s: %w", endpoint, err)
}

// attempt makes a request with one API, and waits for it as long as this member's recent delays suggest.
func (e *etcd) attempt(ctx context.Context, api etcdAPI, endpoint string, request etcdRequest) error {
	return e.waiter.Do(ctx, endpoint, e.set.Timeout, func(ctx context.Context) error {
		err := e.withLogin(ctx, api, endpoint, request)
		if err != nil {
			api.CloseIdleConnections() // HTTP/2 would keep a connection that hangs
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
func (e *etcd) withLogin(ctx context.Context, api etcdAPI, endpoint string, request etcdRequest) error {
	to := etcdMember{url: "http://" + endpoint}
	if e.set.TLS != nil {
		to.url = "https://" + endpoint
	}
	if token := e.token.Load(); token != nil {
		to.token = *token
	}
	err := request(ctx, api, to)
	// Without a token, etcd takes the name in the client certificate for the user.
	needed := says(err, "user name is empty", "invalid auth token", "revision of auth store is old", "401 Unauthorized") ||
		to.token == "" && says(err, "permission denied", "user name not found")
	if !needed || e.set.Username == "" {
		return err
	}
	e.token.Store(nil)
	var rejected []string
	for password, more := e.set.Password(), true; more; password, more = e.set.NextPassword(rejected) {
		to.token, err = api.logIn(ctx, etcdMember{url: to.url}, e.set.Username, password) // etcd refuses even a login with an expired token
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
	return request(ctx, api, to)
}

// maxAnswer limits the size of an answer, in bytes.
const maxAnswer = 8 << 20

// post sends a request with the member's token. It returns the response, which is closed, and its body.
func (m etcdMember) post(ctx context.Context, client *http.Client, path string, header http.Header, body []byte) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, m.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	if request.Header = header; m.token != "" {
		header.Set("Authorization", m.token)
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err == nil && response.StatusCode != http.StatusOK {
		err = etcdRefusal(response.Status + ": " + string(bytes.TrimSpace(answer)))
	}
	return response, answer, err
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
	err := r.call(ctx, true, func(ctx context.Context, api etcdAPI, to etcdMember) (err error) {
		text, revision, err = api.load(ctx, to, r.key)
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
	err := r.call(ctx, false, func(ctx context.Context, api etcdAPI, to etcdMember) (err error) {
		next, swapped, err = api.swap(ctx, to, r.key, revision, text)
		return err
	})
	if err != nil {
		return 0, false, err
	}
	return next, swapped, nil
}

package store

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"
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
	// Timeout is the maximum time that an operation may take.
	Timeout time.Duration
}

// The type etcd implements Store. It uses the JSON interface that every member of an etcd cluster offers on its
// client address. The official client library would double the size of the program, and take 10 MB of memory even
// in proxies that do not use etcd.
type etcd struct {
	set    EtcdSettings
	client *http.Client
	member atomic.Uint32          // index of the endpoint to use, modulo the number of endpoints
	token  atomic.Pointer[string] // the token from the last login, or nil
}

// OpenEtcd returns a Store in etcd. The Store connects to etcd when it is first used. After a failure, it uses the
// next member of the etcd cluster.
func OpenEtcd(set EtcdSettings) Store {
	transport := &http.Transport{MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute}
	if set.TLS != nil {
		transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return (&tls.Dialer{Config: set.TLS(address)}).DialContext(ctx, network, address)
		}
	}
	return &etcd{set: set, client: &http.Client{Transport: transport, Timeout: set.Timeout}}
}

// Register implements Store.
func (e *etcd) Register(name string) Register { return &etcdRegister{e, []byte(e.set.Prefix + name)} }

// Close implements Store.
func (e *etcd) Close() error {
	e.client.CloseIdleConnections()
	return nil
}

// maxAnswer limits the size of an answer, in bytes.
const maxAnswer = 8 << 20

// errToken means that a member requires a login. Either Ringmain has not logged in yet, or the token from the last
// login is no longer valid.
var errToken = errors.New("etcd requires a login")

// errPassword means that a member rejects the username or the password.
var errPassword = errors.New("etcd rejects the user or the password")

// call sends a request to the current member, and decodes the answer. If the member requires a login, call logs in, and
// then sends the request again.
func (e *etcd) call(ctx context.Context, method string, request, answer any) error {
	err := e.post(ctx, method, request, answer)
	if errors.Is(err, errToken) && e.set.Username != "" {
		if err = e.logIn(ctx); err == nil {
			err = e.post(ctx, method, request, answer)
		}
	}
	return err
}

func (e *etcd) logIn(ctx context.Context) error {
	var answer struct {
		Token string `json:"token"`
	}
	e.token.Store(nil) // etcd refuses all requests with an expired token, even a login
	var err error
	var rejected []string
	for password, more := e.set.Password(), true; more; password, more = e.set.NextPassword(rejected) {
		err = e.post(ctx, "auth/authenticate", map[string]string{"name": e.set.Username, "password": password}, &answer)
		if !errors.Is(err, errPassword) || e.set.NextPassword == nil {
			break
		}
		rejected = append(rejected, password)
	}
	if err == nil {
		e.token.Store(&answer.Token)
	}
	return err
}

// post sends a request to the current member once, with the token from the last login.
func (e *etcd) post(ctx context.Context, method string, request, answer any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	scheme := "http://"
	if e.set.TLS != nil {
		scheme = "https://"
	}
	member := e.member.Load()
	endpoint := e.set.Endpoints[int(member)%len(e.set.Endpoints)]
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, scheme+endpoint+"/v3/"+method, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if token := e.token.Load(); token != nil {
		r.Header.Set("Authorization", *token)
	}
	response, err := e.client.Do(r)
	if err != nil {
		e.member.CompareAndSwap(member, member+1)
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusUnauthorized, response.StatusCode != http.StatusOK && asksForLogin(text):
		return errToken
	case response.StatusCode != http.StatusOK && bytes.Contains(text, []byte("authentication failed")):
		return errPassword
	case response.StatusCode != http.StatusOK:
		e.member.CompareAndSwap(member, member+1) // the next request uses another member, because this one may have no leader
		return fmt.Errorf("etcd at %s: %s: %.200s", endpoint, response.Status, text)
	}
	return json.Unmarshal(text, answer)
}

// asksForLogin reports whether a member has refused a request because the token is missing or outdated. text is
// the body of the member's answer.
func asksForLogin(text []byte) bool {
	for _, reason := range []string{"user name is empty", "invalid auth token", "revision of auth store is old"} {
		if bytes.Contains(text, []byte(reason)) {
			return true
		}
	}
	return false
}

// etcdRegister keeps the text of a Register in a key of etcd. The revision of the text is the key's mod_revision:
// the revision of etcd in which the key was last changed.
type etcdRegister struct {
	*etcd
	key []byte
}

// Load implements Register.
func (r *etcdRegister) Load(ctx context.Context) (string, uint64, error) {
	var answer struct {
		Kvs []struct {
			Value    []byte `json:"value"`
			Revision uint64 `json:"mod_revision,string"`
		} `json:"kvs"`
	}
	err := r.call(ctx, "kv/range", map[string][]byte{"key": r.key}, &answer)
	if err != nil || len(answer.Kvs) == 0 {
		return "", 0, err
	}
	return string(answer.Kvs[0].Value), answer.Kvs[0].Revision, nil
}

// etcdSwap is a transaction. It replaces the value of a key if the key still has the given mod_revision.
type etcdSwap struct {
	Compare [1]struct {
		Key      []byte `json:"key"`
		Target   string `json:"target"`
		Result   string `json:"result"`
		Revision uint64 `json:"mod_revision,string"`
	} `json:"compare"`
	Success [1]struct {
		Put struct {
			Key   []byte `json:"key"`
			Value []byte `json:"value"`
		} `json:"request_put"`
	} `json:"success"`
}

// Swap implements Register.
func (r *etcdRegister) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	var request etcdSwap
	c, put := &request.Compare[0], &request.Success[0].Put
	c.Key, c.Target, c.Result, c.Revision = r.key, "MOD", "EQUAL", revision
	put.Key, put.Value = r.key, []byte(text)
	var answer struct {
		Header struct {
			Revision uint64 `json:"revision,string"`
		} `json:"header"`
		Succeeded bool `json:"succeeded"`
	}
	if err := r.call(ctx, "kv/txn", request, &answer); err != nil {
		return 0, false, err
	}
	return answer.Header.Revision, answer.Succeeded, nil
}

// Package zookeeper implements store.Store in ZooKeeper. It has a small ZooKeeper client of its own, with only the
// requests that it needs. It keeps no state in sessions.
package zookeeper

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/servererr"
	"ringmain/internal/store"
	"ringmain/internal/store/delay"
)

// Settings are the settings of a Store.
type Settings struct {
	// Servers are the addresses of the servers, host:port.
	Servers []string
	// Username and Password are the login. If Username is "", Ringmain does not log in. Then everybody can read and
	// change the nodes that Ringmain creates.
	Username string
	Password func() string
	// If a login has no access to the nodes, NextPassword returns another password to try. rejected has the passwords
	// that Ringmain has already tried. If there is no other password, NextPassword returns false. NextPassword can be
	// nil.
	NextPassword func(rejected []string) (string, bool)
	// TLS returns the configuration for connections to a server; nil means no TLS.
	TLS func(address string) *tls.Config
	// Prefix is the path of the node that contains all others, for example /ringmain.
	Prefix string
	// Timeout is how long a request waits for a server whose answers have been prompt. See delay.Waiter.
	Timeout time.Duration
}

// maxConns is the maximum number of operations at a time, each with a connection. By default, ZooKeeper allows 60 connections from one address.
const maxConns = 8

// Store implements store.Store.
type Store struct {
	set    Settings
	acl    message       // access control list (ACL) for new nodes
	server atomic.Uint32 // index of the server to use, modulo the number of servers
	turns  chan struct{} // has an element for each operation in progress, at most maxConns
	waiter delay.Waiter

	mu     sync.Mutex
	idle   []*conn // unused connections; the most recently used one is the last
	closed bool
}

// Open returns a Store. The Store connects to ZooKeeper when it is first used. After a failure, it uses the next server.
func Open(set Settings) *Store {
	s := &Store{set: set, acl: accessFor("world", "anyone"), turns: make(chan struct{}, maxConns)}
	if set.Username != "" {
		s.acl = accessFor("auth", "") // only the login of the session has access
	}
	return s
}

// Register implements store.Store.
func (s *Store) Register(name string) store.Register {
	return &register{s, s.set.Prefix + "/" + name}
}

// Close implements store.Store. It ends the operations that are still in progress.
func (s *Store) Close() error {
	s.waiter.Close()
	s.mu.Lock()
	idle := s.idle
	s.idle, s.closed = nil, true
	s.mu.Unlock()
	for _, c := range idle {
		c.end()
	}
	return nil
}

// refusal means that ZooKeeper has refused an operation because of the node's state or ACL. ZooKeeper would also refuse
// this operation on another connection.
type refusal struct {
	path string
	outcome
}

func (r refusal) Error() string { return fmt.Sprintf("%s: %v", r.path, r.outcome) }

// Is lets errors.Is find servererr.ErrLoginRejected. ZooKeeper accepts any password, and then refuses access to the nodes.
func (r refusal) Is(target error) bool {
	return target == servererr.ErrLoginRejected && r.outcome == noAccess
}

// withConn calls f with a connection. If it cannot connect, or if f fails, it tries the other servers, one after the
// other. But if f may already have changed something, it returns the error instead. changes is true if f writes.
// After an error, f may still be running.
func (s *Store) withConn(ctx context.Context, changes bool, f func(context.Context, *conn) error) error {
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	case <-ctx.Done():
		return s.name(context.Cause(ctx), s.server.Load())
	}
	password, rejected := "", []string(nil)
	if s.set.Username != "" {
		password = s.set.Password()
	}
	for tries := len(s.set.Servers); ; tries-- {
		server := s.server.Load()
		var connected atomic.Bool
		login := password
		err := s.waiter.Do(ctx, s.address(server), s.set.Timeout, func(ctx context.Context) error {
			c, err := s.connect(ctx, s.address(server), login)
			if err != nil {
				return err
			}
			connected.Store(true)
			if err = f(ctx, c); err == nil || errors.As(err, new(refusal)) {
				s.keep(c)
			} else {
				_ = c.Close()
			}
			return err
		})
		if next, ok := s.nextPassword(err, &rejected, password); ok { // ZooKeeper has refused the operation, so nothing has changed
			password = next
			tries++ // undoes tries--, because attempts with other passwords do not count
			continue
		}
		if err == nil || errors.As(err, new(refusal)) {
			return s.name(err, server)
		}
		s.server.CompareAndSwap(server, server+1)
		mayHaveChanged := connected.Load() && changes
		if mayHaveChanged || tries == 0 || ctx.Err() != nil || errors.Is(err, delay.ErrLate) {
			return s.name(err, server)
		}
	}
}

// name adds the address of the server to an error.
func (s *Store) name(err error, server uint32) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("ZooKeeper at %s: %w", s.address(server), err)
}

func (s *Store) address(server uint32) string {
	return s.set.Servers[server%uint32(len(s.set.Servers))]
}

// nextPassword returns another password to try if the last attempt had no access to a node. err is the error of this
// attempt, and used is its password. nextPassword adds this password to the list rejected.
func (s *Store) nextPassword(err error, rejected *[]string, used string) (string, bool) {
	var r refusal
	if !errors.As(err, &r) || r.outcome != noAccess || s.set.Username == "" || s.set.NextPassword == nil {
		return "", false
	}
	*rejected = append(*rejected, used)
	return s.set.NextPassword(*rejected)
}

// connect returns an idle connection to the server with this password, or a new one.
func (s *Store) connect(ctx context.Context, address, password string) (*conn, error) {
	for c := s.takeIdle(); c != nil; c = s.takeIdle() {
		if c.address == address && c.password == password && time.Now().Before(c.expires) {
			return c, nil
		}
		c.end()
	}
	for _, other := range s.set.Servers { // the resolver may fail together with this server
		if other != address {
			hostname.System.Prepare(other)
		}
	}
	var secure *tls.Config
	if s.set.TLS != nil {
		secure = s.set.TLS(address)
	}
	opened, err := hostname.System.Connect(ctx, address, 0, secure)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: opened, in: bufio.NewReader(opened), address: address, password: password}
	if err := c.begin(ctx, s.set.Username); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

func (s *Store) takeIdle() *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.idle) == 0 {
		return nil
	}
	c := s.idle[len(s.idle)-1]
	s.idle = s.idle[:len(s.idle)-1]
	return c
}

// keep makes a connection available to later operations, and ends all expired connections.
func (s *Store) keep(c *conn) {
	now := time.Now()
	var old []*conn
	s.mu.Lock()
	if s.closed {
		old = append(old, c)
	} else {
		s.idle = slices.DeleteFunc(s.idle, func(c *conn) bool {
			expired := now.After(c.expires)
			if expired {
				old = append(old, c)
			}
			return expired
		})
		s.idle = append(s.idle, c)
	}
	s.mu.Unlock()
	for _, c := range old {
		c.end()
	}
}

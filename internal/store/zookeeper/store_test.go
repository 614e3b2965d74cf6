package zookeeper

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/servererr"
	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/storetest"
)

// patient is the time limit of operations that must succeed, on a busy machine too.
const patient = 10 * time.Second

func open(t *testing.T, set Settings) *Store {
	t.Helper()
	set.Prefix = cmp.Or(set.Prefix, "/apps/ringmain")
	if set.Timeout == 0 {
		set.Timeout = patient
	}
	s := Open(set)
	t.Cleanup(func() { succeed(t, s.Close()) })
	return s
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expect checks the text of the register x, and returns its revision.
func expect(t *testing.T, s *Store, want string) uint64 {
	t.Helper()
	text, revision, err := s.Register("x").Load(t.Context())
	if text != want || err != nil {
		t.Fatalf("the text is %q (%v), want %q", text, err, want)
	}
	return revision
}

// write replaces the text of the register x, which must have the given revision.
func write(t *testing.T, s *Store, revision uint64, text string) uint64 {
	t.Helper()
	next, swapped, err := s.Register("x").Swap(t.Context(), revision, text)
	if !swapped || err != nil {
		t.Fatalf("%q was not written: %v", text, err)
	}
	return next
}

// refused checks that the register x cannot be read, for the given reason.
func refused(t *testing.T, s *Store, reason string) {
	t.Helper()
	if text, _, err := s.Register("x").Load(t.Context()); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the text is %q (%v), want an error with %q", text, err, reason)
	}
}

// execute sends operations that Ringmain itself never sends.
func execute(t *testing.T, s *Store, operations ...operation) {
	t.Helper()
	succeed(t, s.withConn(t.Context(), true, func(ctx context.Context, c *conn) error {
		o, err := c.transact(ctx, operations...)
		if err == nil && o != done {
			err = errors.New(o.String())
		}
		return err
	}))
}

func TestZooKeeper(t *testing.T) {
	servers := []string{"127.0.0.1:1", redistest.StartZooKeeper(t).Addr()}
	t.Run("is a store", func(t *testing.T) { isAStore(t, servers) })
	t.Run("does not repeat revisions after a deletion", func(t *testing.T) { revisionsDoNotReturn(t, servers) })
	t.Run("lets only the login use the nodes", func(t *testing.T) { onlyTheLoginMayUseNodes(t, servers) })
}

func isAStore(t *testing.T, servers []string) {
	s := open(t, Settings{Servers: servers})
	storetest.Conforms(t, s)
	if n := len(s.idle); n < 1 || n > maxConns {
		t.Errorf("%d connections are open", n)
	}
}

func revisionsDoNotReturn(t *testing.T, servers []string) {
	s := open(t, Settings{Servers: servers})
	first := write(t, s, 0, "one")
	mark := s.Register("x").(*register).markPath(first)
	execute(t, s, remove(mark))
	expect(t, s, "")
	second := write(t, s, 0, "two")
	if expect(t, s, "two") != second || first == second {
		t.Errorf("the revisions are %x and %x", first, second)
	}
	for _, old := range []uint64{0, first} {
		if _, swapped, err := s.Register("x").Swap(t.Context(), old, "wrong"); swapped || err != nil {
			t.Errorf("revision %x was replaced: %v", old, err)
		}
	}
	execute(t, s, create("/apps/ringmain/x/other", "", s.acl))
	refused(t, s, "has children that Ringmain has not created")
}

func onlyTheLoginMayUseNodes(t *testing.T, servers []string) {
	const prefix, reason = "/private/ringmain", "/private/ringmain/x: its ACL does not allow this: check topology.zookeeper.auth"
	password := "secret"
	s := open(t, Settings{Servers: servers, Prefix: prefix, Username: "ringmain", Password: func() string { return password }})
	storetest.Conforms(t, s)
	revision := write(t, s, 0, "text")
	refused(t, open(t, Settings{Servers: servers, Prefix: prefix}), reason)
	password = "new"
	refused(t, s, reason)
	if _, _, err := s.Register("x").Swap(t.Context(), revision, "wrong"); !errors.Is(err, servererr.ErrLoginRejected) || !strings.Contains(err.Error(), reason) {
		t.Errorf("written with another password: %v", err)
	}
	s.set.NextPassword = func(rejected []string) (string, bool) { return "secret", !slices.Contains(rejected, "secret") }
	expect(t, s, "text")
	write(t, s, revision, "with the previous password")
	s.set.NextPassword, password = nil, "secret"
	expect(t, s, "with the previous password")
}

// startWithTLS starts a ZooKeeper server that only trusts clients with certificates of the authority. issued is its own
// certificate. The result is its address for TLS.
func startWithTLS(t *testing.T, authority *certtest.Authority, issued *certtest.Certificate) (address string) {
	t.Helper()
	dir := t.TempDir()
	both := filepath.Join(dir, "server.pem")
	succeed(t, os.WriteFile(both, append(issued.Key, issued.Cert...), 0o600))
	ca, err := authority.Write(dir, "ca")
	succeed(t, err)
	address = redistest.FreeAddress(t)
	redistest.StartZooKeeper(t, "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "secureClientPortAddress=127.0.0.1",
		"secureClientPort="+address[strings.LastIndex(address, ":")+1:], "ssl.keyStore.location="+both, "ssl.trustStore.location="+ca, "ssl.trustStore.type=PEM")
	for deadline := time.Now().Add(patient); ; { // the port for TLS opens after the other one
		c, err := net.Dial("tcp", address)
		if err == nil {
			succeed(t, c.Close())
			return address
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func TestZooKeeperWithTLS(t *testing.T) {
	authority, err := certtest.NewAuthority("test")
	succeed(t, err)
	issued, err := authority.Issue("zookeeper", time.Hour)
	succeed(t, err)
	address := startWithTLS(t, authority, issued)
	certificate, err := issued.TLS()
	succeed(t, err)
	trusted := authority.Pool()
	s := open(t, Settings{Servers: []string{address}, Username: "ringmain", Password: func() string { return "secret" },
		TLS: func(string) *tls.Config {
			return &tls.Config{RootCAs: trusted, ServerName: "127.0.0.1", Certificates: []tls.Certificate{certificate}}
		}})
	trusted = x509.NewCertPool()
	refused(t, s, "certificate signed by unknown authority")
	trusted = authority.Pool()
	storetest.Conforms(t, s)
}

// ZooKeeper executes a change, but the connection breaks before its answer arrives. The change must return an error, and
// must not be sent again to the next server.
func TestConnectionIsCutDuringAChange(t *testing.T) {
	server := redistest.StartZooKeeper(t)
	link := redistest.StartRelay(t, server.Addr())
	s := open(t, Settings{Servers: []string{link.Addr(), server.Addr()}})
	revision := write(t, s, 0, "one")
	first := link.Links()[0]
	first.Hold(redistest.ToClient)
	result := make(chan error)
	go func() {
		_, _, err := s.Register("x").Swap(t.Context(), revision, "two")
		result <- err
	}()
	direct := open(t, Settings{Servers: []string{server.Addr()}})
	for text := "one"; text != "two"; { // until ZooKeeper has executed the change
		var err error
		text, _, err = direct.Register("x").Load(t.Context())
		succeed(t, err)
	}
	first.Reset()
	if err := <-result; err == nil {
		t.Error("the change has succeeded without an answer")
	}
	write(t, s, expect(t, s, "two"), "three")
	if n := len(link.Links()); n != 1 {
		t.Errorf("%d connections through the link, want 1 and then the next server", n)
	}
}

func TestServerIsRestartedOrHangs(t *testing.T) {
	server := redistest.StartZooKeeper(t)
	s := open(t, Settings{Servers: []string{server.Addr()}})
	write(t, s, 0, "text")
	succeed(t, server.Restart())
	expect(t, s, "text")

	succeed(t, server.Stop())
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, cancel)
	if _, _, err := s.Register("x").Load(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("after its context has ended: %v", err)
	}
	refused(t, open(t, Settings{Servers: []string{server.Addr()}, Timeout: 50 * time.Millisecond}), "no answer within 50ms")
	succeed(t, server.Continue())
	expect(t, s, "text")
}

// A plain read would still return the text, for as long as the server takes to notice that it is alone.
func TestNothingIsReadWithoutAMajority(t *testing.T) {
	servers := redistest.StartZooKeepers(t, 3)
	write(t, open(t, Settings{Servers: []string{servers[0].Addr()}}), 0, "text")
	for i, server := range servers {
		alone := open(t, Settings{Servers: []string{server.Addr()}})
		expect(t, alone, "text")
		alone.set.Timeout = 200 * time.Millisecond
		others := append(append([]*redistest.Server{}, servers[:i]...), servers[i+1:]...)
		for _, o := range others {
			succeed(t, o.Stop())
		}
		refused(t, alone, "no answer within 200ms")
		for _, o := range others {
			succeed(t, o.Continue())
		}
	}
}

func TestAnswersAreChecked(t *testing.T) {
	for name, answer := range map[string]message{
		"too long":  message{}.int(maxAnswer + 1),
		"too short": message("xx").frame(),
		"no time":   message{}.int(0).int(0).long(0).text("").bool(false).frame(),
	} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.Listen("tcp4", "127.0.0.1:0")
			succeed(t, err)
			served := make(chan error)
			go func() {
				for range 2 { // the store tries again once
					c, err := listener.Accept()
					if err == nil {
						_, err = c.Write(answer)
						_, _ = c.Read(make([]byte, 1))
						_ = c.Close()
					}
					if err != nil {
						served <- fmt.Errorf("serving: %w", err)
						return
					}
				}
				served <- listener.Close()
			}()
			refused(t, open(t, Settings{Servers: []string{listener.Addr().String()}}), errAnswer.Error())
			succeed(t, <-served)
		})
	}
}

func TestLateAnswerCostsNoConnection(t *testing.T) {
	link := redistest.StartRelay(t, redistest.StartZooKeeper(t).Addr())
	s := open(t, Settings{Servers: []string{link.Addr()}})
	write(t, s, 0, "text")
	link.Links()[0].Hold(redistest.ToClient)
	s.set.Timeout = 50 * time.Millisecond
	refused(t, s, "no answer within 50ms")
	link.Links()[0].Release(redistest.ToClient)
	isIdle := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.idle) > 0
	}
	for end := time.Now().Add(patient); !isIdle() && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	s.set.Timeout = patient
	expect(t, s, "text")
	if n := len(link.Links()); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
}

package pools

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop/foreign"
	"ringmain/internal/pools/direct"
	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/redistest"
)

// switching is a plain server that has a certificate.
type switching struct {
	*redistest.Server
	address string // of the server in the pool
	ca      string
	admin   *redistest.Conn
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startSwitching(t *testing.T) *switching {
	authority, dir := orPanic(certtest.NewAuthority("of the test")), t.TempDir()
	cert, key, err := orPanic(authority.Issue("server", time.Hour)).Write(dir, "server")
	if err != nil {
		t.Fatal(err)
	}
	s := &switching{ca: orPanic(authority.Write(dir, "ca"))}
	s.Server = redistest.Start(t, "tls-cert-file", cert, "tls-key-file", key, "tls-auth-clients", "no")
	s.address, s.admin = s.Addr(), orPanic(redistest.Dial(s.Addr(), 5*time.Minute))
	t.Cleanup(func() { _ = s.admin.Close() })
	return s
}

// access returns an Access to the server with further settings of its pool.
func (s *switching) access(settings string) *direct.Access {
	text := fmt.Sprintf("pools: {main: {nodes: ['%s'], %s}}", s.address, settings)
	return orPanic(direct.Of(orPanic(config.Parse("config.yaml", []byte(text))), "main"))
}

// connectors returns functions that open a connection like a health check and like an event loop.
func (s *switching) connectors(t *testing.T, ca string) []func() error {
	a := s.access("health: {timeout: 20s}, timeouts: {connect: 20s}, tls: {optional: true, ca_file: '" + ca + "'}")
	loop := orPanic(foreign.New())
	var running sync.WaitGroup
	running.Go(func() { _ = loop.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return []func() error{
		func() error { _, err := a.Words(t.Context(), s.address, "PING"); return err },
		func() error { _, err := shakeHands(t.Context(), loop, a, &Examined{Address: s.address}); return err },
	}
}

func TestNoConnectionFailsWhileAServerSwitchesOptionalTLS(t *testing.T) {
	s := startSwitching(t)
	for _, connect := range s.connectors(t, s.ca) {
		from, to := "port", "tls-port"
		for i := range 20 {
			var dials sync.WaitGroup
			begun, begin := context.WithCancel(t.Context())
			for range 4 {
				dials.Go(func() {
					for range 3 {
						if err := connect(); err != nil {
							t.Errorf("switch %d: %v", i, err)
						}
						begin()
					}
				})
			}
			<-begun.Done()
			orPanic(s.admin.Do("CONFIG", "SET", from, 0, to, s.Port()))
			from, to = to, from
			dials.Wait()
			begin()
		}
	}
}

func TestSlowDialStillWaitsForAServerThatSwitchesOptionalTLS(t *testing.T) {
	t.Parallel()
	s := startSwitching(t)
	relay := redistest.StartRelay(t, s.address)
	s.address = relay.Addr()
	for i, connect := range s.connectors(t, s.ca) {
		first, result := len(relay.Links()), make(chan error, 1)
		relay.HoldNew(redistest.ToServer, true)
		go func() { result <- connect() }()
		ping := orPanic(relay.Await(first, time.Minute))
		time.Sleep(300 * time.Millisecond) // longer than all tries of a closed port
		ping.Reset()
		handshake := orPanic(relay.Await(first+1, time.Minute))
		relay.HoldNew(redistest.ToServer, false)
		handshake.Reset()
		if err := <-result; err != nil {
			t.Errorf("connector %d: %v", i, err)
		}
	}
}

func TestOptionalTLSStillChecksTheCertificate(t *testing.T) {
	s := startSwitching(t)
	orPanic(s.admin.Do("CONFIG", "SET", "port", 0, "tls-port", s.Port()))
	wants := []string{"x509", "is unreachable"}
	for i, connect := range s.connectors(t, orPanic(orPanic(certtest.NewAuthority("another")).Write(t.TempDir(), "ca"))) {
		if err := connect(); err == nil || !strings.Contains(err.Error(), wants[i]) {
			t.Errorf("got %v", err)
		}
	}
}

func TestOptionalTLSPassesOnThatAServerIsFull(t *testing.T) {
	s := startSwitching(t)
	orPanic(s.admin.Do("CONFIG", "SET", "maxclients", 1))
	if err := s.connectors(t, s.ca)[0](); err == nil || !strings.Contains(err.Error(), "max number of clients") {
		t.Errorf("got %v", err)
	}
}

func TestTrialDoesNotTakeASilentServerForLost(t *testing.T) {
	t.Parallel()
	s := startSwitching(t)
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	trial := direct.Trial{Before: s.access("tls: false"), After: s.access("tls: {optional: true}"), Serving: map[string]bool{s.Addr(): true}}
	if err := trial.Run(t.Context(), []string{s.Addr()}); err != nil {
		t.Error(err)
	}
}

func TestTrialNamesTheSectionOfTheSentinels(t *testing.T) {
	s := startSwitching(t)
	orPanic(s.admin.Do("CONFIG", "SET", "requirepass", "right"))
	with := func(password string) *direct.Access {
		text := fmt.Sprintf("pools: {main: {discovery: sentinel, nodes: [{master: a}], sentinel: {addresses: ['%s'], auth: {password: %s}}}}", s.Addr(), password)
		return orPanic(direct.Of(orPanic(config.Parse("config.yaml", []byte(text))), "main")).OfSentinels()
	}
	if err := direct.TryAccess(t.Context(), with("right"), with("wrong"), []string{s.Addr()}); err == nil || !strings.HasPrefix(err.Error(), "pools.main.sentinel.auth: ") {
		t.Errorf("got %v", err)
	}
	if err := direct.TryAccess(t.Context(), with("wrong"), with("other"), []string{s.Addr()}); err != nil {
		t.Errorf("a server that does not work today: %v", err)
	}
}

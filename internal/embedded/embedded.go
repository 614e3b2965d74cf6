// Package embedded runs Redis servers inside the process, on loopback ports, so that Ringmain can be tried without
// Redis. The data of these servers is lost when the process ends.
//
// The library miniredis, which was written for unit tests, executes the commands. This package accepts the connections
// and parses the requests. It also adds what miniredis lacks: requests have limits, a command that panics returns an
// error, and keys expire at the right time. The commands that Ringmain sends after connecting (CLIENT ID, CLIENT KILL
// ID, INFO server) work as in Redis.
package embedded

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// A script's guard copies the arguments of each command several times, which overflows the default Lua stack. miniredis has
// no option for its size.
func init() { lua.RegistrySize *= 4 }

// MaxServers is the largest number of servers for Start.
const MaxServers = 16

// tick is the interval at which the servers update their clock and delete expired keys. So a key can expire too early
// or too late by up to this time. With StartPrecise, it never expires too early.
const tick = 50 * time.Millisecond

// Servers are running servers. All methods may be called concurrently.
type Servers struct {
	list []*server
	stop chan struct{}
	done sync.WaitGroup
	once sync.Once
}

// Start starts n servers, 1 to MaxServers, which run until Close is called. Errors inside the servers are logged.
func Start(n int, log *slog.Logger) (*Servers, error) { return start(n, log, false) }

// StartPrecise is like Start, but keys never expire too early, because the servers update their clock before each
// command. This is slow if many keys have a TTL.
func StartPrecise(n int, log *slog.Logger) (*Servers, error) { return start(n, log, true) }

// start does the work of Start and StartPrecise.
func start(n int, log *slog.Logger, precise bool) (*Servers, error) {
	if n < 1 || n > MaxServers {
		return nil, fmt.Errorf("embedded servers: must be 1 to %d, are %d", MaxServers, n)
	}
	s := &Servers{stop: make(chan struct{})}
	for range n {
		one, err := startServer(log, precise)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("embedded server: %w", err), s.Close())
		}
		s.list = append(s.list, one)
	}
	s.done.Go(s.expireRegularly)
	return s, nil
}

// Addrs returns the addresses of the servers, host:port, always in the same order.
func (s *Servers) Addrs() []string {
	addrs := make([]string, len(s.list))
	for i, one := range s.list {
		addrs[i] = one.addr()
	}
	return addrs
}

// Close stops the servers, closes their connections and waits for all goroutines. It can be called several times.
// The error is always nil.
func (s *Servers) Close() error {
	s.once.Do(func() {
		close(s.stop)
		s.done.Wait()
		for _, one := range s.list {
			one.close()
		}
	})
	return nil
}

// expireRegularly deletes expired keys, once per tick. Each time, miniredis must check all keys with a TTL. If this takes
// long, expireRegularly makes longer pauses, so that it works for at most a tenth of the time.
func (s *Servers) expireRegularly() {
	timer := time.NewTimer(tick)
	defer timer.Stop()
	for {
		select {
		case <-s.stop:
			return
		case <-timer.C:
		}
		now := time.Now()
		for _, one := range s.list {
			one.expireKeys()
		}
		timer.Reset(max(tick, 10*time.Since(now)))
	}
}

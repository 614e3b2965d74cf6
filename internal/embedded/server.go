package embedded

import (
	"bufio"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	mini "github.com/alicebob/miniredis/v2/server"
)

// maxConns is the maximum number of connections to one server. Ringmain needs a few for each event loop.
const maxConns = 1024

// server is an embedded server.
type server struct {
	redis    *miniredis.Miniredis
	commands *mini.Server
	listener net.Listener
	log      *slog.Logger
	runID    string
	started  time.Time
	done     sync.WaitGroup
	precise  bool // update the clock before each command

	expiryMu     sync.Mutex // guards expiredUntil
	expiredUntil time.Time  // all keys that expired before this time are deleted

	mu       sync.Mutex // guards the next four fields
	conns    map[int64]*conn
	lastID   int64
	closed   bool
	panicked map[string]bool // commands whose panic was logged

	wakeMu sync.Mutex // locked while waker is in use
	waker  *mini.Peer
}

// expireKeys tells miniredis how much time has passed since the last call. Then miniredis deletes the keys that have
// expired.
func (s *server) expireKeys() {
	s.expiryMu.Lock()
	defer s.expiryMu.Unlock()
	now := time.Now()
	s.redis.FastForward(now.Sub(s.expiredUntil))
	s.expiredUntil = now
}

// startServer starts a server on a free port.
func startServer(log *slog.Logger, precise bool) (*server, error) {
	id := make([]byte, 20)
	_, _ = rand.Read(id) // never fails
	s := &server{
		redis:        miniredis.NewMiniRedis(),
		log:          log,
		runID:        hex.EncodeToString(id),
		started:      time.Now(),
		expiredUntil: time.Now(),
		precise:      precise,
		conns:        map[int64]*conn{},
		panicked:     map[string]bool{},
		waker:        mini.NewPeer(bufio.NewWriter(io.Discard)),
	}
	// Dial starts miniredis without a listener.
	pipe, err := s.redis.Dial()
	if err != nil {
		return nil, err
	}
	_ = pipe.Close()
	s.commands = s.redis.Server()
	if s.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		s.redis.Close()
		return nil, err
	}
	s.done.Go(s.accept)
	return s, nil
}

func (s *server) addr() string { return s.listener.Addr().String() }

// accept accepts connections until the listener is closed.
func (s *server) accept() {
	for {
		tcp, err := s.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			// The process probably has too many open files. This can change, so try again later.
			time.Sleep(tick)
			continue
		}
		c := s.admit(tcp)
		if c == nil {
			_, _ = io.WriteString(tcp, "-ERR max number of clients reached\r\n")
			_ = tcp.Close()
			continue
		}
		s.done.Go(c.readRequests)
		s.done.Go(c.out.run)
		s.done.Go(c.runCommands)
	}
}

// admit registers a connection and gives it an id. If there are too many connections, it returns nil.
func (s *server) admit(tcp net.Conn) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.conns) >= maxConns {
		return nil
	}
	s.lastID++
	c := newConn(s, s.lastID, tcp)
	s.conns[c.id] = c
	return c
}

// forget removes a closed connection.
func (s *server) forget(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.id)
}

// find returns the connection with this id, or nil.
func (s *server) find(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}

// clients returns the number of connections.
func (s *server) clients() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// close closes all connections, and waits until the goroutines of the server have ended.
func (s *server) close() {
	_ = s.listener.Close()
	s.mu.Lock()
	s.closed = true
	for _, c := range s.conns {
		c.disconnect()
	}
	s.mu.Unlock()
	s.redis.CtxCancel() // also ends blocking commands within scripts
	s.wake()
	s.done.Wait()
	s.redis.Close()
}

// wake makes each blocking command check whether its connection is closed. When wake returns, no blocking command of a
// closed connection is still changing data.
func (s *server) wake() {
	s.wakeMu.Lock()
	defer s.wakeMu.Unlock()
	s.commands.Dispatch(s.waker, []string{"PING"})
}

// afterPanic logs the panic of a command. If the panic has left the data of miniredis locked, afterPanic unlocks the
// data. This only happens after a panic within the function withTx of miniredis, which does not unlock the data with
// defer. afterPanic looks for withTx on the stack. So call it in the deferred function that has recovered the panic.
func (s *server) afterPanic(command string, value any) {
	if s.redis.TryLock() || panickedIn("miniredis/v2.withTx") {
		s.redis.Unlock()
	}
	s.mu.Lock()
	before := s.panicked[command]
	s.panicked[command] = true
	s.mu.Unlock()
	if !before {
		s.log.Error("embedded server: a command panicked; its client got an error (logged once)",
			"command", command, "panic", value)
	}
}

// panickedIn reports whether the panic happened within a function whose name ends in name.
func panickedIn(name string) bool {
	pcs := make([]uintptr, 128)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(0, pcs)])
	for {
		f, more := frames.Next()
		if strings.HasSuffix(f.Function, name) {
			return true
		}
		if !more {
			return false
		}
	}
}

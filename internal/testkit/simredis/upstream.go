package simredis

import (
	"bytes"
	"cmp"
	"strconv"
	"time"

	"ringmain/internal/ioloop"
)

const (
	// cronInterval is how often a replica tries to connect, and reports its offset.
	cronInterval = time.Second
	linkTimeout  = time.Minute
)

// upstream is a replica's connection to its primary. It implements ioloop.Handler.
type upstream struct {
	s     *Server
	conn  ioloop.Conn // nil until it is open
	state linkState
	// dialed is when the replica began to connect.
	dialed time.Time
	// history and offset are the position of the data that the replica is receiving.
	history string
	offset  int64
	// partial is how many bytes it has of a batch or a full copy that is still arriving.
	partial int
}

type linkState int

const (
	loggingIn linkState = iota
	asking              // it has sent PSYNC
	receiving           // all data
	loading
	following
)

// Lag makes a replica leave its stream unread for the time d.
func (s *Server) Lag(d time.Duration) {
	if until := s.loop.Now().Add(d); until.After(s.lagsUntil) {
		s.lagsUntil = until
		s.loop.After(d, func() {
			if u := s.upstream; u != nil && u.conn != nil {
				u.conn.Resume()
			}
		})
	}
}

// DropLink makes a replica connect to its primary again. What it has not read of its stream is lost.
func (s *Server) DropLink() {
	s.unlink()
	s.link()
}

// killLink is CLIENT KILL TYPE master, which only finds a link that carries the stream.
func (s *Server) killLink() (killed int64) {
	if !s.Linked() {
		return 0
	}
	s.DropLink()
	return 1
}

// DialingFor returns how long a replica has waited for its primary to accept its connection, or 0.
func (s *Server) DialingFor() time.Duration {
	if u := s.upstream; u != nil && u.conn == nil {
		return s.loop.Now().Sub(u.dialed)
	}
	return 0
}

func (s *Server) link() {
	s.upstream = &upstream{s: s, dialed: s.loop.Now()}
	s.loop.Dial(s.primary, linkTimeout, s.upstream)
}

// unlink closes the connection to the primary. What the replica has not read yet is lost.
func (s *Server) unlink() {
	if s.reconnect != nil {
		s.reconnect.Stop()
	}
	u := s.upstream
	s.upstream = nil
	if u != nil && u.conn != nil {
		u.conn.Abort()
	}
}

func (u *upstream) isCurrent() bool { return u.s.upstream == u }

// retry connects again: at once if the link has worked, as Redis does.
func (u *upstream) retry() {
	if !u.isCurrent() {
		return
	}
	u.s.unlink()
	if u.state == following {
		u.s.link()
	} else {
		u.s.reconnect = u.s.loop.After(cronInterval, u.s.link)
	}
}

// Opened implements ioloop.Handler.
func (u *upstream) Opened(conn ioloop.Conn, err error) {
	switch {
	case err != nil:
		u.retry()
	case !u.isCurrent():
		conn.Abort()
	case u.s.primaryPassword == "":
		u.conn = conn
		u.ask()
	default:
		u.conn = conn
		conn.Write(encodeWords("AUTH", cmp.Or(u.s.primaryUser, defaultUser), u.s.primaryPassword))
	}
}

func (u *upstream) ask() {
	u.state = asking
	u.conn.Write(encodeWords("PSYNC", u.s.history, strconv.FormatInt(u.s.offset+1, 10)))
}

// Data implements ioloop.Handler.
func (u *upstream) Data(b []byte) (used int) {
	for u.isCurrent() && u.state != loading {
		if u.s.loop.Now().Before(u.s.lagsUntil) {
			u.conn.Pause()
			break
		}
		words, n, _ := readRequest(b[used:]) // a status reply looks like an inline command
		if u.partial = 0; n == 0 {
			u.partial = len(b) - used
			break
		}
		u.take(words, b[used:used+n])
		used += n
	}
	return used
}

// take handles a reply or a batch.
func (u *upstream) take(words [][]byte, raw []byte) {
	s := u.s
	switch {
	case raw[0] == '-':
		u.retry()
	case u.state == loggingIn:
		u.ask()
	case u.state == asking && bytes.HasPrefix(raw, []byte("+CONTINUE")):
		if history := string(words[1]); history != s.history {
			s.fork(history)
		}
		u.follow()
	case u.state == asking:
		u.state = receiving
		u.history = string(words[1])
		u.offset = number(words[2])
	case u.state == receiving:
		u.load(words)
	default:
		s.apply(words)
		s.feed(raw)
	}
}

// load replaces the replica's data.
func (u *upstream) load(keys [][]byte) {
	s := u.s
	if s.OnFullSync != nil {
		s.OnFullSync()
	}
	s.beginFirstFile()
	s.dropReplicas()
	for db := range s.dbs {
		s.flush(db)
	}
	s.invalidateAll(nil)
	s.ForgetSkips()
	s.apply(keys)
	s.begin(u.history)
	s.offset = u.offset
	s.backlog = []byte{}
	u.state = loading
	u.conn.Pause()
	s.Load(s.SyncLoad)
	s.loop.After(s.SyncLoad, func() {
		if u.isCurrent() {
			u.follow()
			u.conn.Resume()
		}
	})
}

func (u *upstream) follow() {
	u.state = following
	if u.s.backlog == nil {
		u.s.backlog = []byte{}
	}
	u.acknowledge()
}

func (u *upstream) acknowledge() {
	if u.isCurrent() {
		u.conn.Write(encodeWords("REPLCONF", "ack", strconv.FormatInt(u.s.offset, 10)))
		u.s.loop.After(cronInterval, u.acknowledge)
	}
}

// Drained implements ioloop.Handler.
func (u *upstream) Drained() {}

// HalfClosed implements ioloop.Handler.
func (u *upstream) HalfClosed() { u.retry() }

// Closed implements ioloop.Handler.
func (u *upstream) Closed(error) {
	u.conn = nil
	u.retry()
}

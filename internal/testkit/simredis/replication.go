package simredis

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/ioloop"
)

const (
	backlogSize = 1 << 20
	noHistory   = "0000000000000000000000000000000000000000"
	errReadOnly = "READONLY You can't write against a read only replica."
)

// replication is the state of a process as a primary and as a replica.
type replication struct {
	// history and offset are master_replid and master_repl_offset. Before forkedAt, the stream also has the id former.
	history, former  string
	offset, forkedAt int64
	histories        int    // how many ids this process has made
	backlog          []byte // the end of the stream; nil until there is a stream
	pending          pending

	upstream                 *upstream    // the connection to the primary, or nil
	reconnect                ioloop.Timer // or nil
	lagsUntil                time.Time
	unexpectedErrors, resets int
	fullCopies               int // that it has been asked for
}

// downstream is what a server knows about a client that is a replica.
type downstream struct {
	online bool // it gets the stream
	acked  int64
	// ackedAt is the time of its latest acknowledgement, or of its PSYNC.
	ackedAt time.Time
}

// Primary returns the address that the server replicates, or "" if it is a primary.
func (s *Server) Primary() string { return s.primary }

// Linked reports whether the server is a replica that follows the stream of its primary.
func (s *Server) Linked() bool { return s.upstream != nil && s.upstream.state == following }

// FullCopies returns how many full copies the server has been asked for.
func (s *Server) FullCopies() int { return s.fullCopies }

// DropBacklog makes replicas need a full resynchronisation if they have missed anything, as a burst of writes does.
func (s *Server) DropBacklog() { s.backlog = s.backlog[:0] }

// ReplicaOf is REPLICAOF. With the address "", it is REPLICAOF NO ONE.
func (s *Server) ReplicaOf(address string) {
	if address == s.primary {
		return
	}
	s.propagate()
	s.primary = address
	s.unlink()
	if address == "" {
		s.fork(s.newHistory())
		return
	}
	for _, c := range slices.Clone(s.waiting) {
		c.fail("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
		c.close()
	}
	s.link()
}

// newHistory returns an id for a stream. It takes no random number, which would change the keys that Evict selects.
func (s *Server) newHistory() string {
	s.histories++
	return digest(fmt.Append(nil, s.runID, s.histories))
}

// begin starts a stream that continues no other.
func (s *Server) begin(history string) {
	s.history = history
	s.former = noHistory
	s.forkedAt = -1
}

// fork continues the stream with another id. The replicas learn it when they connect again.
func (s *Server) fork(history string) {
	s.former = s.history
	s.forkedAt = s.offset + 1
	s.history = history
	s.dropReplicas()
}

func (s *Server) dropReplicas() {
	for _, c := range slices.Clone(s.clients) {
		if c.replica != nil {
			c.kill()
		}
	}
}

// restartReplication gives a new process the position in the stream that its dump has.
func (s *Server) restartReplication(from Snapshot) {
	s.replication = replication{}
	s.begin(s.newHistory())
	if from.history != "" {
		s.history = from.history
		s.offset = from.offset
		s.backlog = []byte{}
	}
	if s.primary != "" {
		s.link()
	} else if from.history != "" {
		s.fork(s.newHistory())
	}
}

func runReplicaOf(c *client, args [][]byte) {
	address := net.JoinHostPort(string(args[1]), string(args[2]))
	port, valid := integer(args[2])
	switch {
	case strings.EqualFold(address, "no:one"):
		c.s.ReplicaOf("")
		c.ok()
	case !valid || port < 0 || port > 65535:
		c.fail("ERR Invalid master port")
	case address == c.s.primary:
		c.simple("OK Already connected to specified master")
	default:
		c.s.ReplicaOf(address)
		c.ok()
	}
}

func runReplConf(c *client, args [][]byte) {
	if len(args) != 3 || string(args[1]) != "ack" {
		c.ok()
	} else if c.replica != nil {
		c.replica.acked, c.replica.ackedAt = number(args[2]), c.s.loop.Now()
	}
}

// runPSync continues the stream after the replica's offset if it can, and otherwise sends all data.
func runPSync(c *client, args [][]byte) {
	s := c.s
	if s.primary != "" && !s.Linked() {
		c.fail("NOMASTERLINK Can't SYNC while not connected with my master")
		return
	}
	s.propagate()
	c.replica = &downstream{ackedAt: c.s.loop.Now()}
	history := string(args[1])
	next := number(args[2])
	missing := s.offset + 1 - next
	known := history == s.history || history == s.former && next <= s.forkedAt
	if known && s.backlog != nil && missing >= 0 && missing <= int64(len(s.backlog)) {
		c.simple("CONTINUE " + s.history)
		c.conn.Write(s.backlog[int64(len(s.backlog))-missing:])
		c.replica.online = true
		return
	}
	s.fullCopies++
	if s.backlog == nil {
		s.begin(s.newHistory())
		s.backlog = []byte{}
	}
	s.loop.After(s.SyncDelay, func() {
		if c.gone {
			return
		}
		s.propagate()
		c.simple(fmt.Sprint("FULLRESYNC ", s.history, " ", s.offset))
		c.conn.Write(s.encodeData())
		c.replica.online = true
	})
}

func runRole(c *client, _ [][]byte) {
	s := c.s
	if s.primary == "" {
		c.array(3)
		c.text("master")
		c.integer(s.offset)
		c.array(0)
		return
	}
	host, port, _ := net.SplitHostPort(s.primary)
	state := "connect"
	if s.Linked() {
		state = "connected"
	}
	c.array(5)
	c.text("slave")
	c.text(host)
	c.integer(number([]byte(port)))
	c.text(state)
	c.integer(s.offset)
}

// writeReplication writes the fields of INFO replication.
func (s *Server) writeReplication(text *strings.Builder) {
	field := func(name, value string) { text.WriteString(name + ":" + value + "\r\n") }
	offset := strconv.FormatInt(s.offset, 10)
	if s.primary == "" {
		field("role", "master")
	} else {
		host, port, _ := net.SplitHostPort(s.primary)
		status := "down"
		if s.Linked() {
			status = "up"
		}
		syncs := "0"
		if s.upstream != nil && (s.upstream.state == receiving || s.upstream.state == loading) {
			syncs = "1"
		}
		field("role", "slave")
		field("master_host", host)
		field("master_port", port)
		field("master_link_status", status)
		field("master_sync_in_progress", syncs)
		field("slave_repl_offset", offset)
		if s.Linked() {
			field("slave_read_repl_offset", strconv.FormatInt(s.offset+int64(s.upstream.partial), 10))
		} else if syncs == "1" {
			field("master_sync_read_bytes", strconv.Itoa(s.upstream.partial))
		}
	}
	var replicas []string
	for _, c := range s.clients {
		if c.replica == nil {
			continue
		}
		state := "wait_bgsave"
		if c.replica.online {
			state = "online"
		}
		host, _, _ := net.SplitHostPort(c.conn.RemoteAddr())
		lag := s.loop.Now().Sub(c.replica.ackedAt) / time.Second
		replicas = append(replicas, fmt.Sprintf("ip=%s,port=6379,state=%s,offset=%d,lag=%d", host, state, c.replica.acked, lag))
	}
	field("connected_slaves", strconv.Itoa(len(replicas)))
	for i, replica := range replicas {
		field("slave"+strconv.Itoa(i), replica)
	}
	field("master_replid", s.history)
	field("master_replid2", s.former)
	field("master_repl_offset", offset)
	field("repl_backlog_size", strconv.Itoa(backlogSize))
	field("repl_backlog_first_byte_offset", strconv.FormatInt(s.offset+1-int64(len(s.backlog)), 10))
	field("second_repl_offset", strconv.FormatInt(s.forkedAt, 10))
}

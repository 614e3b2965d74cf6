package topology

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"ringmain/internal/serverinfo"
)

// Asker sends a command to database 0 of one server, like Nodes.CallAt.
type Asker func(args ...string) (reply []byte, err error)

// do sends a command. An error reply becomes an error.
func (ask Asker) do(args ...string) error {
	_, err := ask.call(args).result()
	return err
}

// text sends a command whose reply is a string or null.
func (ask Asker) text(args ...string) (string, error) { return ask.call(args).text() }

func (ask Asker) call(args []string) *Call {
	sent := &Call{Args: args}
	sent.Reply, sent.Err = ask(args...)
	return sent
}

// standpoint is what a server of a node says about its role and its data.
type standpoint struct {
	address string
	// err is why the server has not said it. The other fields are zero then.
	err   error
	runID string

	isReplica   bool
	linked      bool   // it is a replica, and gets the stream
	syncing     bool   // it is a replica, and gets or loads a full copy
	neverLinked bool   // it is a replica, and has had no link since it became one
	upstream    string // the address that a replica was told to follow
	followers   int    // the number of its own replicas
	// history is the id of its replication stream, and offset how much of it the server has executed. It has left the stream
	// previous at the offset forkedAt.
	history, previous string
	offset, forkedAt  int64
	// backlogFrom is the first offset that it can still send to a replica.
	backlogFrom int64
	counters    Counters

	// Only examine sets the other fields. marker is that of any pool, or nil. keys counts all but Ringmain's own.
	marker *marker
	keys   int64
}

// glance asks a server for all of its standpoint that one command tells.
func (ask Asker) glance(address string) standpoint {
	text, err := ask.text("INFO", "server", "replication", "stats")
	if err != nil {
		return standpoint{address: address, err: err}
	}
	info := serverinfo.Info(text)
	s := standpoint{address: address, runID: info.RunID()}
	if s.runID == "" || info.Text("master_replid") == "" {
		return standpoint{address: address, err: fmt.Errorf("INFO: %w", replyError("the server does not tell its run_id and master_replid"))}
	}
	s.isReplica = ReadProcess(text).Replica
	s.linked = info.Text("master_link_status") == "up"
	s.syncing = info.Number("master_sync_in_progress") == 1
	s.neverLinked = info.Text("master_link_down_since_seconds") == "-1"
	s.followers = int(info.Number("connected_slaves"))
	s.history = info.Text("master_replid")
	s.previous = info.Text("master_replid2")
	s.offset = info.Number("master_repl_offset")
	s.forkedAt = info.Number("second_repl_offset") - 1 // negative if it has left none
	s.backlogFrom = info.Number("repl_backlog_first_byte_offset")
	s.counters = Counters{
		Errors: info.Number("unexpected_error_replies"), Evicted: info.Number("evicted_keys"), Commands: info.Number("total_commands_processed"),
	}
	if s.isReplica {
		s.offset = info.Number("slave_repl_offset")
		s.upstream = net.JoinHostPort(info.Text("master_host"), info.Text("master_port"))
	}
	return s
}

// examine asks a server for its whole standpoint.
func (ask Asker) examine(address string) standpoint {
	s := ask.glance(address)
	if s.err != nil {
		return s
	}
	if err := ask.readData(&s); err != nil {
		return standpoint{address: address, err: err}
	}
	if again := ask.glance(address); again.runID != s.runID {
		return standpoint{address: address, err: cmp.Or(again.err, errRestarted)}
	}
	return s
}

var errRestarted = errors.New("the server has just been restarted")

// readData sets the fields marker, keys and counters.Reset.
func (ask Asker) readData(s *standpoint) error {
	text, err := ask.text("GET", MarkerKey)
	if err != nil {
		return err
	}
	notice, err := ask.text("GET", NoticeKey)
	if err != nil {
		return err
	}
	info, err := ask.text("INFO", "keyspace", "commandstats")
	if err != nil {
		return err
	}
	s.counters.Reset = resetIn(serverinfo.Info(info))
	s.keys = serverinfo.Info(info).AllKeys()
	if m, ok := parseMarker(text); ok {
		s.keys--
		if !m.retired {
			s.marker = &m
		}
	}
	if notice != "" {
		s.keys--
	}
	s.keys = max(0, s.keys)
	return nil
}

func (s *standpoint) answers() bool { return s.err == nil }

// isEmpty reports whether the server has nothing of any pool.
func (s *standpoint) isEmpty() bool { return s.marker == nil && s.keys == 0 }

// record returns the Replication in the server's marker, or nil.
func (s *standpoint) record() *Replication {
	if s.marker == nil {
		return nil
	}
	return s.marker.Replication
}

// position returns how much of a replication stream the server has, or -1 if that is not known.
func (s *standpoint) position(history string) int64 {
	switch history {
	case "":
	case s.history:
		return s.offset
	case s.previous:
		return s.forkedAt
	}
	return -1
}

// follows reports whether the server gets the stream of a primary.
func (s *standpoint) follows(primary *standpoint) bool {
	return s.isReplica && s.linked && s.history == primary.history
}

// canResume reports whether the server can follow a primary without a full copy.
func (s *standpoint) canResume(primary *standpoint) bool {
	isPrefix := s.history == primary.history || s.offset <= primary.position(s.history)
	return s.follows(primary) || isPrefix && s.offset+1 >= primary.backlogFrom
}

// trouble returns a clause about a server that has not answered.
func (s *standpoint) trouble() string {
	if isReplyError(s.err) {
		return "refuses a command (" + s.err.Error() + ")"
	}
	return "does not answer"
}

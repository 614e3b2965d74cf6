package topology

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/internal/serverinfo"
)

// replicationStatus is what a server of a node says about its role and its data.
type replicationStatus struct {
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
	counters    state.Counters

	// Only examine sets the other fields. marker is that of any pool, or nil. keys counts all but Ringmain's own.
	marker *state.Marker
	keys   int64
}

// pollServer asks a server for all of its standpoint that one command tells.
func pollServer(ask remote.Asker, address string) replicationStatus {
	text, err := ask.Text("INFO", "server", "replication", "stats")
	if err != nil {
		return replicationStatus{address: address, err: err}
	}
	info := serverinfo.Info(text)
	s := replicationStatus{address: address, runID: info.RunID()}
	if s.runID == "" || info.Text("master_replid") == "" {
		return replicationStatus{address: address, err: fmt.Errorf("INFO: %w", remote.ReplyError("the server does not tell its run_id and master_replid"))}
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
	s.counters = state.Counters{
		Errors: info.Number("unexpected_error_replies"), Evicted: info.Number("evicted_keys"), Commands: info.Number("total_commands_processed"),
	}
	if s.isReplica {
		s.offset = info.Number("slave_repl_offset")
		s.upstream = net.JoinHostPort(info.Text("master_host"), info.Text("master_port"))
	}
	return s
}

// examineServer asks a server for its whole standpoint.
func examineServer(ask remote.Asker, address string) replicationStatus {
	s := pollServer(ask, address)
	if s.err != nil {
		return s
	}
	if err := readData(ask, &s); err != nil {
		return replicationStatus{address: address, err: err}
	}
	if again := pollServer(ask, address); again.runID != s.runID {
		return replicationStatus{address: address, err: cmp.Or(again.err, errRestarted)}
	}
	return s
}

var errRestarted = errors.New("the server has just been restarted")

// readData sets the fields marker, keys and counters.Reset.
func readData(ask remote.Asker, s *replicationStatus) error {
	text, err := ask.Text("GET", state.MarkerKey)
	if err != nil {
		return err
	}
	notice, err := ask.Text("GET", state.NoticeKey)
	if err != nil {
		return err
	}
	info, err := ask.Text("INFO", "keyspace", "commandstats")
	if err != nil {
		return err
	}
	s.counters.Reset = resetIn(serverinfo.Info(info))
	s.keys = serverinfo.Info(info).AllKeys()
	if m, ok := state.ParseMarker(text); ok {
		s.keys--
		if !m.Retired {
			s.marker = &m
		}
	}
	if notice != "" {
		s.keys--
	}
	s.keys = max(0, s.keys)
	return nil
}

func (s *replicationStatus) answers() bool { return s.err == nil }

// isEmpty reports whether the server has nothing of any pool.
func (s *replicationStatus) isEmpty() bool { return s.marker == nil && s.keys == 0 }

// record returns the Replication in the server's marker, or nil.
func (s *replicationStatus) record() *state.Replication {
	if s.marker == nil {
		return nil
	}
	return s.marker.Replication
}

// position returns how much of a replication stream the server has, or -1 if that is not known.
func (s *replicationStatus) position(history string) int64 {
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
func (s *replicationStatus) follows(primary *replicationStatus) bool {
	return s.isReplica && s.linked && s.history == primary.history
}

// canResume reports whether the server can follow a primary without a full copy.
func (s *replicationStatus) canResume(primary *replicationStatus) bool {
	isPrefix := s.history == primary.history || s.offset <= primary.position(s.history)
	return s.follows(primary) || isPrefix && s.offset+1 >= primary.backlogFrom
}

// trouble returns a clause about a server that has not answered.
func (s *replicationStatus) trouble() string {
	if remote.IsReplyError(s.err) {
		return "refuses a command (" + s.err.Error() + ")"
	}
	return "does not answer"
}

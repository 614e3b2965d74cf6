package raftstore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// Kinds of requests that Raft sends.
const (
	raftAppend     = 'A'
	raftVote       = 'V'
	raftPreVote    = 'P'
	raftSnapshot   = 'S'
	raftTimeoutNow = 'T'
)

func isRaft(kind byte) bool { return kind >= 'A' && kind <= 'Z' }

const (
	// raftTimeout is the maximum time for a request of Raft without entries or a snapshot.
	raftTimeout = 2 * time.Second
	// A member gets more time to decode and store entries: a second for each slowestRate bytes, up to bulkTimeout. After a
	// timeout, Raft sends the same entries again, which only adds to the work of a slow member.
	slowestRate = 64 << 10
	// bulkTimeout is the maximum time for a request with entries or a snapshot.
	bulkTimeout = 2 * transferTime
)

// snapshotRequest has a whole snapshot.
type snapshotRequest struct {
	raft.InstallSnapshotRequest
	Data []byte
}

// Consumer implements raft.Transport.
func (w *wire) Consumer() <-chan raft.RPC { return w.consumer }

// LocalAddr implements raft.Transport.
func (w *wire) LocalAddr() raft.ServerAddress { return raft.ServerAddress(w.set.Address) }

// AppendEntriesPipeline implements raft.Transport. There is no pipeline: Raft sends so few entries that it can wait for
// each reply.
func (w *wire) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (w *wire) send(to raft.ServerAddress, kind byte, within time.Duration, request, reply any) error {
	ctx, cancel := context.WithTimeout(w.ctx, within)
	defer cancel()
	return w.call(ctx, string(to), kind, request, reply)
}

// AppendEntries implements raft.Transport.
func (w *wire) AppendEntries(_ raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	*a = raft.AppendEntriesResponse{} // *a may still contain an earlier reply
	within := raftTimeout
	for _, e := range q.Entries {
		within += time.Duration(len(e.Data)) * time.Second / slowestRate
	}
	return w.send(to, raftAppend, min(within, bulkTimeout), q, a)
}

// RequestVote implements raft.Transport.
func (w *wire) RequestVote(_ raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	return w.send(to, raftVote, raftTimeout, q, a)
}

// RequestPreVote implements raft.WithPreVote.
func (w *wire) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	return w.send(to, raftPreVote, raftTimeout, q, a)
}

// TimeoutNow implements raft.Transport.
func (w *wire) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return w.send(to, raftTimeoutNow, raftTimeout, q, a)
}

// InstallSnapshot implements raft.Transport.
func (w *wire) InstallSnapshot(_ raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	b, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	return w.send(to, raftSnapshot, bulkTimeout, &snapshotRequest{*q, b}, a)
}

// EncodePeer implements raft.Transport.
func (w *wire) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte { return []byte(address) }

// DecodePeer implements raft.Transport.
func (w *wire) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport.
func (w *wire) SetHeartbeatHandler(f func(raft.RPC)) { w.heartbeat.Store(&f) }

// receive passes a request to Raft, and waits for the reply.
func (w *wire) receive(kind byte, body []byte) (any, error) {
	rpc, err := decodeRPC(kind, body)
	if err != nil {
		return nil, err
	}
	replies := make(chan raft.RPCResponse, 1)
	rpc.RespChan = replies
	if isHeartbeat(&rpc) { // Raft's main goroutine may be writing to the disk, so heartbeats do not wait for it
		if f := w.heartbeat.Load(); f != nil {
			(*f)(rpc)
		}
	} else {
		select {
		case w.consumer <- rpc:
		case <-w.ctx.Done():
			return nil, w.ctx.Err()
		}
	}
	select {
	case a := <-replies:
		return a.Response, a.Error
	case <-w.ctx.Done():
		return nil, w.ctx.Err()
	}
}

// isHeartbeat reports whether a request has no other purpose than to show that the leader is alive.
func isHeartbeat(rpc *raft.RPC) bool {
	q, isAppend := rpc.Command.(*raft.AppendEntriesRequest)
	return isAppend && q.PrevLogEntry == 0 && len(q.Entries) == 0 && q.LeaderCommitIndex == 0
}

// decodeRPC decodes a request for Raft. If the request would make Raft panic, it returns an error.
func decodeRPC(kind byte, body []byte) (rpc raft.RPC, err error) {
	var check func() error
	switch kind {
	case raftAppend:
		q := &raft.AppendEntriesRequest{}
		rpc.Command, check = q, func() error { return checkEntries(q) }
	case raftVote:
		rpc.Command = &raft.RequestVoteRequest{}
	case raftPreVote:
		rpc.Command = &raft.RequestPreVoteRequest{}
	case raftTimeoutNow:
		rpc.Command = &raft.TimeoutNowRequest{}
	case raftSnapshot:
		q := &snapshotRequest{}
		rpc.Command, check = q, func() error {
			rpc.Command, rpc.Reader = &q.InstallSnapshotRequest, bytes.NewReader(q.Data)
			return checkConfiguration(q.Configuration)
		}
	default:
		return rpc, fmt.Errorf("unknown request %q: the members run different versions", kind)
	}
	if err := json.Unmarshal(body, rpc.Command); err != nil {
		return rpc, fmt.Errorf("the request is invalid: %w", err)
	}
	if check != nil {
		err = check()
	}
	return rpc, err
}

// checkEntries returns an error if the entries of a request would make Raft panic.
func checkEntries(q *raft.AppendEntriesRequest) error {
	if len(q.Entries) > maxEntries {
		return fmt.Errorf("%d entries are too many", len(q.Entries))
	}
	for i, e := range q.Entries {
		if e == nil || e.Index != q.PrevLogEntry+uint64(i)+1 {
			return errors.New("an entry is missing")
		}
		switch e.Type {
		case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		case raft.LogConfiguration:
			if err := checkConfiguration(e.Data); err != nil {
				return err
			}
		default:
			return fmt.Errorf("an entry has the unknown type %d", e.Type)
		}
	}
	return nil
}

// checkConfiguration returns an error if Raft cannot decode a list of members.
func checkConfiguration(b []byte) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the list of members is invalid")
		}
	}()
	raft.DecodeConfiguration(b)
	return nil
}

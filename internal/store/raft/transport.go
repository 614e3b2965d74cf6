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

	"ringmain/internal/store/delay"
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

// headerOf returns the header for a request or a reply of the member at an address.
func headerOf(address string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(address), Addr: []byte(address)}
}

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

func (w *wire) send(to raft.ServerAddress, kind byte, request, reply any) error {
	return w.call(w.ctx, string(to), kind, request, reply)
}

// AppendEntries implements raft.Transport.
func (w *wire) AppendEntries(_ raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	*a = raft.AppendEntriesResponse{} // *a may still contain an earlier reply
	err := w.send(to, raftAppend, q, a)
	if err != nil {
		w.awaitReturn(func() bool { return w.peers.isSilent(string(to)) })
	} else if !a.Success && a.Term == q.Term {
		w.awaitReturn(func() bool { return w.peers.diskOf(string(to)).RefusesEntries })
	}
	return err
}

// longestAbsence limits awaitReturn, because the member may have been removed.
const longestAbsence = 10 * time.Minute

// awaitReturn waits while a member is silent, or cannot write. The library doubles its pause after each failure, up to ten seconds, so a
// member that has returned would wait that long for its entries.
func (w *wire) awaitReturn(isAway func() bool) {
	tick := time.NewTicker(delay.Tick)
	defer tick.Stop()
	for end := time.Now().Add(longestAbsence); isAway() && time.Now().Before(end); {
		select {
		case <-tick.C:
		case <-w.ctx.Done():
			return
		}
	}
}

// RequestVote implements raft.Transport.
func (w *wire) RequestVote(_ raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	return w.send(to, raftVote, q, a)
}

// RequestPreVote implements raft.WithPreVote.
func (w *wire) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	return w.send(to, raftPreVote, q, a)
}

// TimeoutNow implements raft.Transport.
func (w *wire) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return w.send(to, raftTimeoutNow, q, a)
}

// InstallSnapshot implements raft.Transport.
func (w *wire) InstallSnapshot(_ raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	b, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	return w.send(to, raftSnapshot, &snapshotRequest{*q, b}, a)
}

// EncodePeer implements raft.Transport.
func (w *wire) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte { return []byte(address) }

// DecodePeer implements raft.Transport.
func (w *wire) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport.
func (w *wire) SetHeartbeatHandler(f func(raft.RPC)) { w.onLibraryHeartbeat.Store(&f) }

// deliver passes a request to Raft's main goroutine, and waits for the reply. That goroutine hangs if the disk does.
func (w *wire) deliver(ctx context.Context, rpc raft.RPC) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	replies := make(chan raft.RPCResponse, 1)
	rpc.RespChan = replies
	select {
	case w.consumer <- rpc:
		return awaitReply(ctx, replies)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// deliverLibraryHeartbeat is like deliver, but does not wait for the main goroutine. So the heartbeat must not change the term or the role.
func (w *wire) deliverLibraryHeartbeat(ctx context.Context, rpc raft.RPC) (any, error) {
	replies := make(chan raft.RPCResponse, 1)
	rpc.RespChan = replies
	if f := w.onLibraryHeartbeat.Load(); f != nil {
		(*f)(rpc)
	}
	return awaitReply(ctx, replies)
}

func awaitReply(ctx context.Context, replies <-chan raft.RPCResponse) (any, error) {
	select {
	case a := <-replies:
		return a.Response, a.Error
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// isLibraryHeartbeat reports whether a request has no other purpose than to show that the leader is alive.
func isLibraryHeartbeat(q *raft.AppendEntriesRequest) bool {
	return q.PrevLogEntry == 0 && len(q.Entries) == 0 && q.LeaderCommitIndex == 0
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
		return rpc, unknownKind(kind)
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

package raftstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

func (j *journal) identity() identity {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.who
}

// lastEntry returns the index and the term of the last entry.
func (j *journal) lastEntry() (index, term uint64) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.last()
}

// lastCommand returns the index of the last command up to an index. It returns 0 if there is none after the snapshot, which the machine has
// made or restored.
func (j *journal) lastCommand(upTo uint64) uint64 {
	j.mu.RLock()
	defer j.mu.RUnlock()
	for _, e := range slices.Backward(j.entries) {
		if j.snapshot != nil && e.Index <= j.snapshot.Meta.Index {
			break
		}
		if e.Index <= upTo && e.Type == raft.LogCommand {
			return e.Index
		}
	}
	return 0
}

// join stores the ID of the cluster to which this member belongs from now on. If this member has founded the cluster,
// first is the cluster's first entry, and join stores it, too. Otherwise, first is nil.
func (j *journal) join(cluster uint64, first *raft.Log) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	r := &record{Identity: &identity{j.who.Address, cluster}}
	if first != nil {
		r.Entries = []*raft.Log{first}
		r.Values = map[string][]byte{keyTerm: binary.BigEndian.AppendUint64(nil, first.Term)}
	}
	return j.write(r)
}

// isBloated reports whether the file has grown so much since it was last written anew that a snapshot is due.
func (j *journal) isBloated() bool {
	j.writing.Lock()
	defer j.writing.Unlock()
	return j.size-j.rewrittenSize > j.rewrittenSize+mostGrowth
}

// compact writes the file anew, without deleted entries and earlier snapshots.
func (j *journal) compact() error {
	j.writing.Lock()
	defer j.writing.Unlock()
	if j.isStopped() {
		return os.ErrClosed
	}
	err := j.rewrite()
	j.noteWrite(err)
	return err
}

// FirstIndex implements raft.LogStore.
func (j *journal) FirstIndex() (uint64, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	if len(j.entries) == 0 {
		return 0, nil
	}
	return j.entries[0].Index, nil
}

// LastIndex implements raft.LogStore.
func (j *journal) LastIndex() (uint64, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	if len(j.entries) == 0 {
		return 0, nil
	}
	return j.entries[len(j.entries)-1].Index, nil
}

// GetLog implements raft.LogStore.
func (j *journal) GetLog(index uint64, to *raft.Log) error {
	j.mu.RLock()
	defer j.mu.RUnlock()
	i, found := slices.BinarySearchFunc(j.entries, index, func(e *raft.Log, index uint64) int {
		return int(int64(e.Index - index))
	})
	if !found {
		return raft.ErrLogNotFound
	}
	*to = *j.entries[i]
	return nil
}

// StoreLog implements raft.LogStore.
func (j *journal) StoreLog(l *raft.Log) error { return j.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (j *journal) StoreLogs(logs []*raft.Log) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	r := &record{Entries: slices.Clone(logs)}
	if j.replaceFrom > 0 {
		r.Delete = &[2]uint64{j.replaceFrom, 1<<64 - 1}
	}
	j.replaceFrom = 0
	return j.write(r)
}

// DeleteRange implements raft.LogStore. If Raft deletes the last entries, it replaces them with its next call of
// StoreLogs. So in this case, DeleteRange only remembers the deletion, and StoreLogs writes both changes together. If
// DeleteRange wrote the deletion at once, a crash could leave the journal without these entries, and Raft does not expect
// that.
func (j *journal) DeleteRange(first, last uint64) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	if n := len(j.entries); n > 0 && first > j.entries[0].Index && last >= j.entries[n-1].Index {
		j.replaceFrom = first
		return nil
	}
	if err := j.write(&record{Delete: &[2]uint64{first, last}}); err != nil {
		return err
	}
	err := j.rewrite() // removes the deleted entries from the file
	j.noteWrite(err)
	return err
}

// Raft stores its current term under keyTerm, the term of its last vote under keyVoteTerm, and the candidate of this vote
// under keyVote.
const (
	keyTerm     = "CurrentTerm"
	keyVoteTerm = "LastVoteTerm"
	keyVote     = "LastVoteCand"
)

// Set implements raft.StableStore.
func (j *journal) Set(key, v []byte) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	values := map[string][]byte{string(key): bytes.Clone(v)}
	if string(key) == keyVote {
		values[keyVoteTerm] = binary.BigEndian.AppendUint64(nil, j.voteTerm)
	}
	return j.write(&record{Values: values})
}

// Get implements raft.StableStore.
func (j *journal) Get(key []byte) ([]byte, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.values[string(key)], nil
}

// SetUint64 implements raft.StableStore. Raft stores the term of a vote right before the vote itself. SetUint64 only
// remembers the term of the vote, and Set then writes the term and the vote together. If a crash could leave only one of
// them in the file, this member might later vote for a candidate that lacks entries.
//
// Raft panics if it cannot store the current term. So SetUint64 waits until it has stored the current term, or until the
// journal is stopped.
func (j *journal) SetUint64(key []byte, n uint64) error {
	v := binary.BigEndian.AppendUint64(nil, n)
	for {
		j.writing.Lock()
		if string(key) == keyVoteTerm {
			j.voteTerm = n
			j.writing.Unlock()
			return nil
		}
		var err error
		if !bytes.Equal(j.values[string(key)], v) {
			err = j.write(&record{Values: map[string][]byte{string(key): v}})
		}
		j.writing.Unlock()
		if err == nil || string(key) != keyTerm {
			return err
		}
		select {
		case <-j.stopped:
			return nil // the connections are closed, so no other member learns of the new term
		case <-time.After(time.Second):
		}
	}
}

// GetUint64 implements raft.StableStore.
func (j *journal) GetUint64(key []byte) (uint64, error) {
	v, err := j.Get(key)
	if err != nil || len(v) != 8 {
		return 0, err
	}
	return binary.BigEndian.Uint64(v), nil
}

// sink receives a snapshot. It implements raft.SnapshotSink.
type sink struct {
	journal *journal
	meta    raft.SnapshotMeta
	data    bytes.Buffer
}

// Create implements raft.SnapshotStore.
func (j *journal) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, since uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &sink{journal: j, meta: raft.SnapshotMeta{Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: members, ConfigurationIndex: since}}, nil
}

// ID implements raft.SnapshotSink.
func (s *sink) ID() string { return s.meta.ID }

// Write implements io.Writer.
func (s *sink) Write(b []byte) (int, error) {
	if s.data.Len()+len(b) > maxFrame {
		return 0, fmt.Errorf("a snapshot of more than %d bytes", maxFrame)
	}
	return s.data.Write(b)
}

// Cancel implements raft.SnapshotSink.
func (s *sink) Cancel() error { return nil }

// Close implements io.Closer. It stores the snapshot in the journal, in place of the previous one.
func (s *sink) Close() error {
	s.meta.Size = int64(s.data.Len())
	s.journal.writing.Lock()
	defer s.journal.writing.Unlock()
	return s.journal.write(&record{Snapshot: &savedSnapshot{s.meta, s.data.Bytes()}})
}

// List implements raft.SnapshotStore. The journal has one snapshot at most.
func (j *journal) List() ([]*raft.SnapshotMeta, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	if j.snapshot == nil {
		return nil, nil
	}
	meta := j.snapshot.Meta
	return []*raft.SnapshotMeta{&meta}, nil
}

// Open implements raft.SnapshotStore.
func (j *journal) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	if j.snapshot == nil || j.snapshot.Meta.ID != id {
		return nil, nil, fmt.Errorf("there is no snapshot %q", id)
	}
	meta := j.snapshot.Meta
	return &meta, io.NopCloser(bytes.NewReader(j.snapshot.Data)), nil
}

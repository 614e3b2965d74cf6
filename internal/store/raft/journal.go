package raftstore

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/gofrs/flock"
	"github.com/hashicorp/raft"
)

// journal keeps everything that a member must remember: its address and cluster, Raft's term, vote and entries, and the
// latest snapshot. All this is in memory, and also in one file. For each change, the journal adds a record at the end of
// the file, and syncs the file before the change takes effect. When Raft deletes old entries, the journal writes the file
// anew, without these entries.
//
// journal implements raft.LogStore, raft.StableStore and raft.SnapshotStore. These methods are in journal_raft.go.
type journal struct {
	folder string
	lock   *flock.Flock
	log    *slog.Logger

	disk   disk
	trying chan struct{} // has an element while a trial runs

	// A change of the contents needs both locks, so either is enough to read them. mu is never held while the disk works.
	mu sync.RWMutex
	contents

	writing       sync.Mutex // for the fields below
	file          *os.File
	sequence      uint64        // number of the last record
	size          int64         // size of the file in bytes
	rewrittenSize int64         // size of the file when it was last written anew
	failing       bool          // the last write has failed: the end of the file is unknown
	replaceFrom   uint64        // the next call of StoreLogs replaces all entries from this index on; 0: none
	voteTerm      uint64        // the term of the vote that Raft will store next (see SetUint64)
	stopped       chan struct{} // closed by stop
}

// contents is the state after all records of the file have been applied.
type contents struct {
	who      identity
	values   map[string][]byte
	snapshot *savedSnapshot // nil if there is none
	entries  []*raft.Log    // in the order of their indexes, possibly with a gap after a snapshot
}

// identity says to which member and which cluster the journal belongs.
type identity struct {
	Address string
	Cluster uint64 // 0 until the member belongs to a cluster
}

type savedSnapshot struct {
	Meta raft.SnapshotMeta
	Data []byte
}

// record is one change of the contents. apply executes its parts in the order of the fields.
type record struct {
	Identity *identity         `json:",omitempty"`
	Values   map[string][]byte `json:",omitempty"`
	Snapshot *savedSnapshot    `json:",omitempty"`
	// Delete has the indexes of the first and the last entry to delete.
	Delete  *[2]uint64  `json:",omitempty"`
	Entries []*raft.Log `json:",omitempty"`
}

func (c *contents) apply(r *record) {
	if r.Identity != nil {
		c.who = *r.Identity
	}
	for name, v := range r.Values {
		c.values[name] = v
	}
	if r.Snapshot != nil {
		c.snapshot = r.Snapshot
	}
	if r.Delete != nil {
		c.entries = slices.DeleteFunc(c.entries, func(e *raft.Log) bool { return e.Index >= r.Delete[0] && e.Index <= r.Delete[1] })
	}
	c.entries = append(c.entries, r.Entries...)
}

// last returns the index and the term of the last entry, which may only be left in the snapshot.
func (c *contents) last() (index, term uint64) {
	if c.snapshot != nil {
		index, term = c.snapshot.Meta.Index, c.snapshot.Meta.Term
	}
	if n := len(c.entries); n > 0 && c.entries[n-1].Index > index {
		index, term = c.entries[n-1].Index, c.entries[n-1].Term
	}
	return index, term
}

const (
	journalName = "journal"
	// magic is the beginning of the file. The number in it is the version of the format.
	magic = "ringmain raft 1\n"
	// The header of a record has a sequence number (eight bytes), the length of the JSON text and a checksum (four bytes
	// each).
	recordHeader = 8 + 4 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendRecord(b []byte, sequence uint64, r *record) ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	start := len(b)
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, sequence), uint32(len(text)))
	sum := crc32.Update(crc32.Checksum(b[start:], castagnoli), castagnoli, text)
	return append(binary.BigEndian.AppendUint32(b, sum), text...), nil
}

// nextRecord returns the sequence number and the text of the record at the beginning of b. If the record is incomplete or
// damaged, ok is false.
func nextRecord(b []byte) (sequence uint64, text []byte, ok bool) {
	if len(b) < recordHeader {
		return 0, nil, false
	}
	n := int64(binary.BigEndian.Uint32(b[8:]))
	if n > int64(len(b)-recordHeader) {
		return 0, nil, false
	}
	text = b[recordHeader:][:n]
	sum := crc32.Update(crc32.Checksum(b[:12], castagnoli), castagnoli, text)
	return binary.BigEndian.Uint64(b), text, sum == binary.BigEndian.Uint32(b[12:])
}

// errDamaged means that the contents of the file are invalid.
var errDamaged = errors.New("the file is damaged")

// read applies all records in b, the contents of the file. It returns the length of the valid part. A crash can leave
// an incomplete record at the end. read ignores this record, because its change has never taken effect. But if there is
// a valid record after an invalid one, the file is damaged.
func (j *journal) read(b []byte) (valid int, err error) {
	if !bytes.HasPrefix(b, []byte(magic)) {
		return 0, errDamaged
	}
	for valid = len(magic); valid < len(b); {
		sequence, text, ok := nextRecord(b[valid:])
		if !ok || sequence != j.sequence+1 {
			break
		}
		var r record
		if err := json.Unmarshal(text, &r); err != nil || slices.Contains(r.Entries, nil) {
			return 0, errDamaged
		}
		j.apply(&r)
		j.sequence = sequence
		valid += recordHeader + len(text)
	}
	for i := valid + 1; i < len(b)-recordHeader; i++ {
		// To save time, check the sequence number first: it excludes nearly all positions.
		if s := binary.BigEndian.Uint64(b[i:]); s > j.sequence && s-j.sequence < 1<<20 {
			if _, _, ok := nextRecord(b[i:]); ok {
				return 0, errDamaged
			}
		}
	}
	return valid, nil
}

// isStopped reports whether stop has been called.
func (j *journal) isStopped() bool {
	select {
	case <-j.stopped:
		return true
	default:
		return false
	}
}

// write stores a change in the file, and then applies it. The caller must hold writing.
func (j *journal) write(r *record) error {
	if j.isStopped() {
		return os.ErrClosed
	}
	err := j.add(r)
	j.noteWrite(err)
	if err == nil {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.apply(r)
	}
	return err
}

// noteWrite must be called after each write. It stores in j.failing whether this write has failed, and logs each change
// of j.failing. The caller must hold writing.
func (j *journal) noteWrite(err error) {
	j.disk.noteFailure(&j.disk.writeFailure, err)
	failing := err != nil
	if failing == j.failing {
		return
	}
	j.failing = failing
	if failing {
		j.log.Error("cannot write to topology.raft.data: this proxy takes no part in the Raft cluster until it can", "folder", j.folder, "cause", err)
	} else {
		j.log.Info(writableAgain, "folder", j.folder)
	}
}

// add appends a record to the file. If the previous write has failed, it first writes the file anew. The caller must
// hold writing.
func (j *journal) add(r *record) error {
	if j.failing {
		if err := j.rewrite(); err != nil {
			return err
		}
	}
	b, err := appendRecord(nil, j.sequence+1, r)
	if err != nil {
		return err
	}
	if _, err = j.file.Write(b); err == nil {
		err = j.disk.sync(j.file)
	}
	if err == nil {
		j.sequence++
		j.size += int64(len(b))
	}
	return err
}

// rewrite writes the current contents to a new file, and replaces the old file with it. The caller must hold writing.
func (j *journal) rewrite() error {
	name := filepath.Join(j.folder, journalName)
	f, err := os.OpenFile(name+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	size, sequence, err := j.writeAll(f)
	if err == nil {
		err = j.disk.sync(f)
	}
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name())) // it would keep the last room on a full disk
	}
	if j.file != nil {
		_ = j.file.Close() // the old file, which the new one has replaced
	}
	j.file, j.size, j.rewrittenSize, j.sequence = f, size, size, sequence
	return j.syncFolder()
}

// writeAll writes the current contents as records. It returns the size of all records in bytes, and the sequence number of
// the last one.
func (j *journal) writeAll(to io.Writer) (size int64, sequence uint64, err error) {
	records := []*record{{Identity: &j.who, Values: j.values, Snapshot: j.snapshot}}
	for some := range slices.Chunk(j.entries, maxEntries) {
		records = append(records, &record{Entries: some})
	}
	b := []byte(magic)
	for _, r := range records {
		sequence++
		if b, err = appendRecord(b, sequence, r); err != nil {
			return 0, 0, err
		}
		n, err := to.Write(b)
		if err != nil {
			return 0, 0, err
		}
		size, b = size+int64(n), b[:0]
	}
	return size, sequence, nil
}

// damaged completes an error about the contents of the journal. It adds the path of the file, and what the operator must
// do.
func (j *journal) damaged(err error) error {
	source := "the other members"
	if j.who.Address == alone {
		source = "the servers"
	}
	return fmt.Errorf("%s: %w; delete the folder %s, and start Ringmain again: it gets the data from %s",
		filepath.Join(j.folder, journalName), err, j.folder, source)
}

package raftstore

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// maxText is the maximum size of a text in bytes. maxName is the maximum size of a register's name in bytes.
	maxText = 1 << 20
	maxName = 1 << 10
	// maxState is the maximum size of all names and texts together, in bytes.
	maxState = 8 << 20
)

// machine has the registers. It is the state machine of Raft, so the same commands lead to the same state on all members.
type machine struct {
	mu sync.RWMutex
	// When an entry of Raft changes a text, the new revision is base plus the index of the entry. base depends on the
	// cluster, so that different clusters have different revisions.
	base  uint64
	texts map[string]value
	size  int // total size of all names and texts in bytes
	// applied is the index of the last command that Apply has executed.
	applied uint64
}

type value struct {
	text     []byte // immutable
	revision uint64
}

// begin resets the machine. The upper bits of base are from the cluster's random ID. The lower 40 bits are zero, so that
// they have room for the index of an entry.
func (m *machine) begin(cluster uint64) {
	m.base, m.texts = cluster>>1&^(1<<40-1), map[string]value{}
}

func (m *machine) load(name string) ([]byte, uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	v := m.texts[name]
	return v.text, v.revision
}

func (m *machine) lastApplied() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.applied
}

// A command consists of a version, the expected revision, the length of the name, the name and the text.
const (
	commandVersion = 1
	commandHeader  = 1 + 8 + 2
)

// encodeCommand returns a command. The name must not be longer than maxName.
func encodeCommand(name, text []byte, revision uint64) []byte {
	b := append(make([]byte, 0, commandHeader+len(name)+len(text)), commandVersion)
	b = binary.BigEndian.AppendUint64(b, revision)
	b = binary.BigEndian.AppendUint16(b, uint16(len(name)))
	return append(append(b, name...), text...)
}

func decodeCommand(b []byte) (name string, text []byte, revision uint64, err error) {
	if len(b) < commandHeader || b[0] != commandVersion {
		return "", nil, 0, errors.New("a command of another version")
	}
	revision = binary.BigEndian.Uint64(b[1:])
	n := int(binary.BigEndian.Uint16(b[9:]))
	b = b[commandHeader:]
	if n > len(b) {
		return "", nil, 0, errors.New("an incomplete command")
	}
	return string(b[:n]), b[n:], revision, nil
}

// Apply implements raft.FSM. It returns an *outcome.
func (m *machine) Apply(l *raft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = l.Index
	name, text, revision, err := decodeCommand(l.Data)
	if err != nil {
		return &outcome{Refused: err.Error()}
	}
	old, known := m.texts[name]
	if old.revision != revision { // the text has changed in the meantime
		return &outcome{}
	}
	size := m.size + len(text) - len(old.text)
	if !known {
		size += len(name)
	}
	if size > maxState {
		return &outcome{Refused: fmt.Sprintf("the Raft cluster stores at most %d bytes", maxState)}
	}
	m.size = size
	m.texts[name] = value{text, m.base + l.Index}
	return &outcome{Revision: m.base + l.Index, Swapped: true}
}

// savedText is a register in a snapshot.
type savedText struct {
	Name, Text []byte
	Revision   uint64
}

// state has the registers at the time of a snapshot. It implements raft.FSMSnapshot.
type state map[string]value

// Snapshot implements raft.FSM.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return state(maps.Clone(m.texts)), nil
}

// Persist implements raft.FSMSnapshot.
func (s state) Persist(sink raft.SnapshotSink) error {
	list := make([]savedText, 0, len(s))
	for name, v := range s {
		list = append(list, savedText{[]byte(name), v.text, v.revision})
	}
	return json.NewEncoder(sink).Encode(list)
}

// Release implements raft.FSMSnapshot.
func (s state) Release() {}

// Restore implements raft.FSM.
func (m *machine) Restore(from io.ReadCloser) error {
	var list []savedText
	if err := json.NewDecoder(io.LimitReader(from, maxFrame)).Decode(&list); err != nil {
		return err
	}
	texts, size := map[string]value{}, 0
	for _, s := range list {
		texts[string(s.Name)] = value{s.Text, s.Revision}
		size += len(s.Name) + len(s.Text)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.texts, m.size = texts, size
	return nil
}

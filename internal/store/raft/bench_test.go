package raftstore

import (
	"testing"

	"github.com/hashicorp/raft"
)

// BenchmarkJournal measures a synced write of an entry.
func BenchmarkJournal(b *testing.B) {
	j, err := openJournal(b.TempDir()+"/raft", testAddress, nil)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = j.close() }()
	for i := uint64(1); b.Loop(); i++ {
		if err := j.StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 100)}); err != nil {
			b.Fatal(err)
		}
	}
}

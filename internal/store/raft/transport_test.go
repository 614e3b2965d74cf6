package raftstore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestLongEntriesGetMoreTime(t *testing.T) {
	short, long := []*raft.Log{{Data: []byte("x")}}, []*raft.Log{{Data: make([]byte, maxText)}, {Data: make([]byte, maxText)}}
	for name, test := range map[string]struct {
		entries  []*raft.Log
		slowness time.Duration
		arrives  bool
	}{
		"short entries, a quick member": {short, time.Second, true},
		"short entries, a slow member":  {short, 5 * time.Second, false},
		"long entries, a slow member":   {long, 5 * time.Second, true},
		"long entries, a silent member": {long, 30 * time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := slowMember(t, test.slowness).AppendEntries("", testAddress, &raft.AppendEntriesRequest{Entries: test.entries}, &raft.AppendEntriesResponse{})
			if (err == nil) != test.arrives {
				t.Errorf("%s: the error is %v", name, err)
			}
		})
	}
}

func TestLibraryLearnsOfAFailureWhenTheMemberIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const absence = time.Minute
		w, began := slowMember(t, absence), time.Now()
		time.AfterFunc(absence, func() { w.peers.hear(testAddress, nil) })
		err := w.AppendEntries("", testAddress, &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
		if took := time.Since(began); err == nil || took.Round(time.Second) != absence {
			t.Errorf("after %v, the error is %v", took, err)
		}
	})
}

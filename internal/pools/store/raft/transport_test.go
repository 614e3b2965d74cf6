package raftstore

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// appendTo sends entries to a member that needs some time before it answers. It must be called with a simulated clock.
func appendTo(slowness time.Duration, entries []*raft.Log) error {
	var member sync.WaitGroup
	defer member.Wait()
	w := newWire(&Settings{}, &atomic.Uint64{}, nil)
	defer w.close()
	near, far := net.Pipe()
	w.keep(testAddress, near)
	member.Go(func() {
		var header [requestHeader]byte
		_, _ = io.ReadFull(far, header[:]) // errors show on the sender's side
		_, _ = readBody(far, header[9:], maxFrame)
		time.Sleep(slowness)
		_ = writeFrame(far, []byte{resultOK}, []byte("{}"))
	})
	return w.AppendEntries("", testAddress, &raft.AppendEntriesRequest{Entries: entries}, &raft.AppendEntriesResponse{})
}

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
			if err := appendTo(test.slowness, test.entries); (err == nil) != test.arrives {
				t.Errorf("%s: the error is %v", name, err)
			}
		})
	}
}

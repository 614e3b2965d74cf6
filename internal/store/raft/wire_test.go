package raftstore

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestInvalidRequestsAreRefused(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	m := c.members[0]
	entry := func(e *raft.Log) any { return &raft.AppendEntriesRequest{Term: 9, Entries: []*raft.Log{e}} }
	for name, test := range map[string]struct {
		kind    byte
		request any
		want    string
	}{
		"a kind of another version":      {'x', nil, "different versions"},
		"a kind of another Raft":         {'X', nil, "different versions"},
		"no object":                      {askRegister, 7, "the request is invalid"},
		"no entry":                       {raftAppend, entry(nil), "an entry is missing"},
		"a gap":                          {raftAppend, entry(&raft.Log{Index: 5}), "an entry is missing"},
		"an unknown entry":               {raftAppend, entry(&raft.Log{Index: 1, Type: 99}), "unknown type"},
		"invalid members":                {raftAppend, entry(&raft.Log{Index: 1, Type: raft.LogConfiguration, Data: []byte("x")}), "list of members"},
		"invalid members of a snapshot":  {raftSnapshot, &snapshotRequest{InstallSnapshotRequest: raft.InstallSnapshotRequest{Configuration: []byte("x")}}, "list of members"},
		"a request of an unknown member": {askJoin, &joinRequest{"10.0.0.9:1"}, "is not in the `members`"},
		"a text that is too long":        {askRegister, &request{Swap: true, Within: time.Second, Text: make([]byte, maxText+1)}, "too long"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		if err := m.wire.call(ctx, m.set.Address, test.kind, test.request, &struct{}{}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
		cancel()
	}
	for name, sent := range map[string]string{
		"text":                "GET / HTTP/1.1\r\n\r\n",
		"a body of 4 GiB":     "A\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff",
		"a question of 1 MiB": "i\x00\x00\x00\x00\x00\x00\x00\x00\x00\x10\x00\x00",
	} {
		conn, err := net.Dial("tcp", m.set.Address)
		succeed(t, err)
		succeed(t, conn.SetDeadline(time.Now().Add(testTimeout)))
		_, err = conn.Write([]byte(sent))
		succeed(t, err)
		if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: the connection is not closed (%v)", name, err)
		}
		_ = conn.Close()
	}
	put(t, m, "x", "works")
	expect(t, m, "x", "works")
}

package backend

import (
	"testing"

	"ringmain/internal/metric"
)

func TestFailedCommandsAreCountedByCause(t *testing.T) {
	type counts = [metric.Failures]uint64
	for _, c := range []struct {
		cluster bool
		pieces  []string // of the reply; the connection is lost after them
		want    counts
	}{
		{false, []string{"$4\r\n", "-OOM\r\n"}, counts{}},
		{false, []string{"-NOSCRIPT No matching script\r\n"}, counts{}},
		{false, []string{"-OOM command ", "-not allowed\r\n"}, counts{metric.FailedOOM: 1}},
		{true, []string{"-OOM command ", "-not allowed\r\n"}, counts{metric.FailedOOM: 1}},
		{false, []string{"-READONLY no\r\n"}, counts{metric.FailedRefused: 1}},
		{false, []string{"-BUSYGROUP exists\r\n"}, counts{metric.FailedCommand: 1}},
		{false, []string{"-MOVED 1 127.0.0.1:7003\r\n"}, counts{metric.FailedRefused: 1}},
		{true, []string{"-MOVED 1 127.0.0.1:7003\r\n"}, counts{}},
		{false, nil, counts{metric.FailedUnreachable: 1}},
	} {
		l := newTestLoop(t)
		l.server.opt.Cluster = c.cluster
		conn := l.server.Conn(2, 0)
		peer := l.ready(7, "r1")
		l.read(conn, 1)
		for _, piece := range c.pieces {
			peer.send(piece)
		}
		peer.close()
		if got := l.server.Stats().Failed; got != c.want {
			t.Errorf("%q, cluster %v: %v, want %v", c.pieces, c.cluster, got, c.want)
		}
	}
}

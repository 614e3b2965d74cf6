package simredis_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/simredis"
)

// The real server fails to save a snapshot, which needs no full disk. Only the words after MISCONF differ for an append-only file.
func TestCommandsWithAFullDiskMatchRedis(t *testing.T) {
	w := sim.New(1)
	host := simredis.Start(w, "10.0.0.1:6379", simredis.Options{})
	host.DiskFull = true
	model := &trio{t: t, addresses: []string{host.Address()}}
	model.dial = func(address string) (io.ReadWriteCloser, error) { return w.DialPeer("client", address) }

	redis := realTrio(t)
	setting := func(name string) string { return strings.Split(redis.do(0, "CONFIG GET "+name), "\r\n")[4] }
	if err := os.Mkdir(filepath.Join(setting("dir"), setting("dbfilename")), 0o700); err != nil {
		t.Fatal(err)
	}
	redis.tell(0, `CONFIG SET save "900 1" stop-writes-on-bgsave-error yes`, "BGSAVE")
	failed := func(r *trio) bool { return serverinfo.Info(r.do(0, "INFO")).SaveFailed() }
	redis.await("the snapshot fails", func() bool { return failed(redis) })
	if !failed(model) {
		t.Error("the model's INFO does not show the failure")
	}
	for _, command := range []string{
		"PING", "SET k v", "GET k", "DEL k", "SPUBLISH c m", "MULTI", "APPEND k v", "EXEC", "REPLICAOF NO ONE", "ACL SETUSER u",
		`EVAL "return redis.call('del',KEYS[1])" 1 k`, `EVAL "return redis.call('get',KEYS[1])" 1 k`,
	} {
		if got, want := model.do(0, command), redis.do(0, command); strings.Fields(got)[0] != strings.Fields(want)[0] {
			t.Errorf("%s: the model says %q, Redis says %q", command, got, want)
		}
	}
}

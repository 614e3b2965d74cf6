package simredis_test

import (
	"io"
	"strings"
	"testing"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/simredis"
)

func TestCommandsWithoutMemoryMatchRedis(t *testing.T) {
	redistest.NeedRedis70(t) // Redis 8.8 queues reads without memory
	w := sim.New(1)
	host := simredis.Start(w, "10.0.0.1:6379", simredis.Options{})
	host.OutOfMemory, host.Interpret = true, simredis.NewLua().Effect
	model := &trio{t: t, addresses: []string{host.Address()}}
	model.dial = func(address string) (io.ReadWriteCloser, error) { return w.DialPeer("client", address) }

	redis := realTrio(t)
	redis.tell(0, "CONFIG SET maxmemory 1")
	for _, command := range []string{
		"PING", "SET k v", "HSET h f v", "INCR n", "GET k", "DEL k", "EXPIRE k 1", "MULTI", "GET k", "EXEC",
		`EVAL "return redis.call('set',KEYS[1],'v')" 1 k`,
		`EVAL "return redis.pcall('set',KEYS[1],'v').err and 1" 1 k`,
		`EVAL "redis.call('unlink',KEYS[1]) return redis.call('set',KEYS[1],'v')" 1 k`,
		`EVAL "return redis.call('set',KEYS[1],'w')" 1 k`, "STRLEN k",
	} {
		if got, want := model.do(0, command), redis.do(0, command); strings.Fields(got)[0] != strings.Fields(want)[0] {
			t.Errorf("%s: the model says %q, Redis says %q", command, got, want)
		}
	}
}

package simredis_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/simredis"
	"ringmain/resp"
)

// evaluate returns the raw reply to a script with one key and one argument, and ends the connection.
func evaluate(t *testing.T, conn io.ReadWriteCloser, script string) string {
	t.Helper()
	defer conn.Close()
	request := resp.AppendCommand(nil, "EVAL", script, "1", "key", "argument")
	if _, err := conn.Write(resp.AppendCommand(request, "QUIT")); err != nil {
		t.Fatal(err)
	}
	reply, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	if reply[0] == '-' { // the rest differs between versions
		return strings.Fields(string(reply))[0]
	}
	return string(reply)
}

func TestInterpretedScriptsMatchRedis(t *testing.T) {
	server, w := redistest.Start(t), sim.New(1)
	simredis.Start(w, address, simredis.Options{}).Interpret = simredis.NewLua().Effect
	for _, script := range []string{
		"return {1, 2.9, -3, 'text', true, false, {KEYS[1], {}}, nil, 4}",
		"return {redis.call('GET', KEYS[1]) == false, redis.call('SET', KEYS[1], ARGV[1]), redis.call('MGET', 'none', KEYS[1])}",
		"return {redis.call('SETRANGE', KEYS[1], 2, 'xy'), redis.call('SETRANGE', KEYS[1], 10, 7), redis.call('GET', KEYS[1])}",
		"return {redis.call('SETRANGE', 'new', 2, ''), redis.call('EXISTS', 'new'), redis.call('SETRANGE', 'new', 1, 'x')}",
		"return {redis.call('GETRANGE', KEYS[1], 3, -1), redis.call('GETRANGE', KEYS[1], 0, -3), redis.call('GETRANGE', KEYS[1], 33, -1)}",
		"return {redis.call('HSET', 'hash', 'a', 1, 'b', 2), redis.call('HGETALL', 'hash')}",
		"return type(redis.pcall('LLEN', KEYS[1]).err)",
		"redis.call('LLEN', KEYS[1]) return 1",
		"#!lua flags=allow-oom\nredis.call('SELECT', 1) return redis.call('DBSIZE')",
		"return {redis.call('HSETNX', 'hash', 'a', 3), redis.call('HSETNX', 'hash', 'c', 3), redis.call('HGETALL', 'hash')}",
		"return {redis.call('MOVE', 'hash', 2), redis.call('MOVE', 'hash', 2), redis.call('SELECT', 2), redis.call('HLEN', 'hash')}",
		"return {redis.status_reply('FINE'), redis.error_reply('BAD news')}",
		"return #nil",
		"return return",
	} {
		model, err := w.DialPeer("client", address)
		if err != nil {
			t.Fatal(err)
		}
		real, err := net.Dial("tcp", server.Addr())
		if err != nil {
			t.Fatal(err)
		}
		_ = real.SetDeadline(time.Now().Add(realTimeout))
		if got, want := evaluate(t, model, script), evaluate(t, real, script); got != want {
			t.Errorf("%s: the model answers %q, and Redis %q", script, got, want)
		}
	}
}

package lock

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// unreachable is a quorum that fails the test if a server is called.
type unreachable struct{ t testing.TB }

func (unreachable) Len() int                                       { return 3 }
func (unreachable) Barred(int, voting.Kind) string                 { return "" }
func (unreachable) Missing(voting.Kind) string                     { return "" }
func (unreachable) Dispute(*voting.Command) string                 { return "" }
func (unreachable) Refusal(voting.Kind) string                     { return "" }
func (unreachable) StragglerWait(took time.Duration) time.Duration { return 3*took + time.Millisecond }

func (u unreachable) Supersede(int, int, func([]int, error)) { u.t.Error("a lock begins a repair") }

func (unreachable) Era() uint64 { return 1 }

func (unreachable) Persistent() bool { return true }
func (u unreachable) Call(c voting.Call, _ func(voting.Answer)) {
	u.t.Errorf("%s ran on %v with %v", c.Script.Name, c.Keys, c.Args)
}

const (
	releaseText = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"
	extendText  = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) else return 0 end"
	likeRelease = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"
	refreshSHA  = "d5f94f1848f0c54fff99d99dbc4d54184a157c02" // Laravel's, which can remove the TTL
	obtainSHA   = "eb0c00d98f6f33b4262419a509002884540f30be" // bsm/redislock's, with the length of a token
	addSHA      = "a4e8783852e6b949f9ef3a97212805108459a890" // redis-py's extend, which adds to the remaining time
	untilSHA    = "3875d208d9e377969d2022550302cc83ad17b584" // rueidislock's, with a time of expiry
	signalSHA   = "90da91872223f85eb1376a17e3c4df21ace8c54b" // python-redis-lock's
	redissonSHA = "149c5a8bf18676fd99e9e6e24923bd64d9b62f94"
)

func TestUnsupportedScriptsGetErrorsAndReachNoServer(t *testing.T) {
	const allow = ` is not supported on lock keys (locks[0], "lock:*"): they allow SET key token NX PX ms,`
	past := strconv.FormatInt(time.Now().Add(-time.Minute).UnixMilli(), 10)
	for _, c := range []struct {
		args  []string
		begin string
	}{
		// Unknown scripts.
		{[]string{"EVAL", likeRelease, "1", "lock:a", "t"}, "-ERR the script 74dc4c4e87e60b7c20291ba2d4d629239d07115d, which is not a known lock script," + allow},
		{[]string{"EVAL", "return 1", "1", "lock:a"}, "-ERR the script e0e1f9fabfc9d4800c877a703b823ac0578ff8db, which is not"},
		{[]string{"EVAL_RO", "return redis.call('get', KEYS[1])", "1", "lock:a"}, "-ERR the script 4e6d8fc8bb01276962cce5371fa795a7763657ae, which is not"},
		{[]string{"EVAL", strings.Repeat(" ", 1<<20) + releaseText, "1", "lock:a", "t"}, "-ERR the script "},
		{[]string{"EVALSHA", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "1", "lock:a"}, "-NOSCRIPT No matching script. Please use EVAL.\r\n"},
		{[]string{"EVALSHA", "release", "1", "lock:a"}, "-NOSCRIPT No matching script. Please use EVAL.\r\n"},
		// Known scripts that a quorum does not support.
		{[]string{"EVALSHA", signalSHA, "2", "lock:a", "lock:signal", "t"}, "-ERR the script of python-redis-lock is not supported on lock keys (locks[0], \"lock:*\"): it wakes waiting clients through a second key"},
		{[]string{"EVALSHA", redissonSHA, "1", "lock:a", "1000", "t"}, "-ERR the script of Redisson is not supported on lock keys"},
		// Arguments that the library would not send.
		{[]string{"EVAL", releaseText, "2", "lock:a", "lock:b", "t"}, "-ERR the script of the documentation of Redis is for 1 key, not 2\r\n"},
		{[]string{"EVAL", releaseText, "1", "lock:a"}, "-ERR the script of the documentation of Redis takes 1 argument after its keys, not 0\r\n"},
		{[]string{"EVALSHA", addSHA, "1", "lock:a", "t", "1000"}, "-ERR the script of redis-py extend takes 3 arguments after its keys, not 2\r\n"},
		{[]string{"EVAL", releaseText, "1", "lock:a", ""}, "-ERR a lock's token must not be empty\r\n"},
		{[]string{"EVAL", releaseText, "1", "lock:a", strings.Repeat("t", maxSize+1)}, "-ERR a lock's token is at most"},
		{[]string{"EVAL_RO", releaseText, "1", "lock:a", "t"}, "-ERR Write commands are not allowed from read-only scripts."},
		{[]string{"EVALSHA_RO", obtainSHA, "1", "lock:a", "t", "1", "1000"}, "-ERR Write commands are not allowed from read-only scripts."},
		// Invalid TTLs.
		{[]string{"EVAL", extendText, "1", "lock:a", "t", "1.5"}, "-ERR value is not an integer or out of range\r\n"},
		{[]string{"EVAL", extendText, "1", "lock:a", "t", "0"}, "-ERR invalid expire time in 'eval' command\r\n"},
		{[]string{"EVAL", extendText, "1", "lock:a", "t", "-5"}, "-ERR invalid expire time in 'eval' command\r\n"},
		{[]string{"EVAL", extendText, "1", "lock:a", "t", "9223372036854775807"}, "-ERR invalid expire time in 'eval' command\r\n"},
		{[]string{"EVAL", extendText, "1", "lock:a", "t", "99"}, "-ERR a TTL of 99ms is less than min_ttl"},
		{[]string{"EVAL", extendText, "1", "lock:a", "t", "60001"}, "-ERR a TTL of 1m0.001s is more than max_ttl"},
		{[]string{"EVALSHA", refreshSHA, "1", "lock:a", "t", "61"}, "-ERR a TTL of 1m1s is more than max_ttl"},
		{[]string{"EVALSHA", refreshSHA, "1", "lock:a", "t", "0"}, "-ERR lock keys (locks[0], \"lock:*\") need a TTL, which the script of Laravel would remove\r\n"},
		{[]string{"EVALSHA", untilSHA, "1", "lock:a", "t", past}, "-ERR a TTL of -1m"},
		{[]string{"EVALSHA", obtainSHA, "1", "lock:a", "t", "0", "1000"}, "-ERR the script of bsm/redislock has no token\r\n"},
		{[]string{"EVALSHA", obtainSHA, "1", "lock:a", "t", "x", "1000"}, "-ERR the script of bsm/redislock has no token\r\n"},
		{[]string{"EVALSHA", obtainSHA, "1", "lock:a", "t", "1", "70000"}, "-ERR a TTL of 1m10s is more than max_ttl"},
	} {
		settings := Settings{NodeTimeout: time.Second, Patterns: []Pattern{{
			Name: testPattern, MinTTL: 100 * time.Millisecond, MaxTTL: time.Minute, DriftFactor: 0.01, NodeTimeoutFactor: 0.05, PadTTL: true,
		}}}
		e := New(settings, unreachable{t}, realClock{time.Now()}, rand.New(rand.NewPCG(1, 2)), nil)
		request := voting.Command{Name: strings.ToLower(c.args[0]), Protocol: 2}
		keys, _ := strconv.Atoi(c.args[2])
		for i, a := range c.args {
			request.Args = append(request.Args, []byte(a))
			if i > 2 && i < 3+keys {
				request.Keys = append(request.Keys, i)
			}
		}
		replies := 0
		e.Do(request, func(reply []byte, _ *misfit.Error) {
			replies++
			if !strings.HasPrefix(string(reply), c.begin) {
				t.Errorf("%.200q: %q, not %q", c.args, reply, c.begin)
			}
		})
		if replies != 1 || len(e.gate.queues) > 0 {
			t.Errorf("%.200q: %d replies, %d keys are in the gate", c.args, replies, len(e.gate.queues))
		}
	}
}

func TestSeenScriptIsRefusedByDigest(t *testing.T) {
	e := New(Settings{Patterns: []Pattern{{Name: testPattern}}}, unreachable{t}, realClock{time.Now()}, rand.New(rand.NewPCG(1, 2)), nil)
	request := voting.Command{Name: "evalsha", Keys: []int{3}, Text: []byte("return 1"), Protocol: 2}
	for _, a := range []string{"EVALSHA", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "1", "lock:a"} {
		request.Args = append(request.Args, []byte(a))
	}
	e.Do(request, func(reply []byte, _ *misfit.Error) {
		if !strings.HasPrefix(string(reply), "-ERR the script e0e1f9fabfc9d4800c877a703b823ac0578ff8db, which is not a known") {
			t.Errorf("%q", reply)
		}
	})
}

package proxy

import (
	"strings"
	"testing"

	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

// newDefaultScene returns a cache without the setting split_transactions. The keys a and b belong to the servers with these names.
func newDefaultScene(t *testing.T, isStrict bool) (r *rerouteScene, a, b string) {
	r = newRerouteScene(t, 3)
	if isStrict {
		r.core.StrictKeys = map[string]bool{"main": true}
	}
	return r, r.keyOf(0, "k"), r.keyOf(1, "k")
}

const refusedApart = "-" + locate.ErrCrossSlot + multi.OrSplit + "\r\n-" + multi.ErrAbort + "\r\n"

func TestCacheSplitsPlainTransactionsByDefault(t *testing.T) {
	for _, request := range []string{
		"GET #", "MGET #", "EXISTS #", "TTL #", "PTTL #", "SET # v", "set # v ex 9", "SET # v PX 9", "SET # v EXAT 9", "SET # v PXAT 9", "SET # v EX 0",
		"SETEX # 9 v", "PSETEX # 9 v", "MSET # v", "DEL #", "UNLINK #", "EXPIRE # 9", "PEXPIRE # 9 GT", "EXPIREAT # 9", "PEXPIREAT # 9",
	} {
		for _, isStrict := range []bool{false, true} {
			r, a, b := newDefaultScene(t, isStrict)
			request := strings.Replace(request, "#", a, 1)
			r.queues(request, "DEL "+b)
			r.sends("EXEC\r\n")
			r.expects(r.home(0), "MULTI", request, "EXEC").replies("+OK\r\n+QUEUED\r\n*1\r\n:7\r\n")
			r.expects(r.home(1), "MULTI", "DEL "+b, "EXEC").replies(executedOne)
			r.gets("*2\r\n:7\r\n:1\r\n")
		}
	}
}

func TestAnyOtherCommandKeepsATransactionFromBeingSplit(t *testing.T) {
	for _, request := range []string{
		"SET # v NX", "SET # v XX", "SET # v GET", "SET # v KEEPTTL", "SET # v IFEQ w", "SET # v NX GET", "SET # v EX 9 NX", "SETNX # v", "MSETNX # v",
		"GETDEL #", "GETEX #", "PERSIST #", "TOUCH #", "INCR #", "LPUSH # v", "HSET # f v", "EVAL x 1 #", "PUBLISH # v", "PING", "UNWATCH",
	} {
		t.Run(request, func(t *testing.T) {
			r, a, b := newDefaultScene(t, false)
			request := strings.Replace(request, "#", b, 1)
			r.queues("SET "+a+" v", "SET "+b+" v")
			r.sends(request + "\r\nEXEC\r\n")
			r.gets(refusedApart)

			r.queues(request, "SET "+b+" v")
			r.sends("SET " + a + " v\r\nEXEC\r\n")
			r.gets(refusedApart)
			r.expectsNothing()
		})
	}
}

func TestOtherCommandAfterPlainOnesMustBeAtItsPlace(t *testing.T) {
	r, a, b := newDefaultScene(t, false)
	r.queues("SET " + a + " v")
	r.sends("INCR " + b + "\r\nEXEC\r\n")
	r.gets(refusedApart)

	r.queues("DEL " + a + " " + b)
	r.sends("INCR " + b + "\r\nEXEC\r\n")
	r.gets("-" + locate.ErrCrossSlot + "\r\n-" + multi.ErrAbort + "\r\n")

	neighbour := r.keyOf(0, "other")
	r.queues("SET "+a+" v", "INCR "+neighbour)
	r.sends("EXEC\r\n")
	r.expects(r.home(0), "MULTI", "SET "+a+" v", "INCR "+neighbour, "EXEC")
}

func TestStrictKeysRefuseATransactionOnOneServerOnceItIsNotPlain(t *testing.T) {
	r, a, _ := newDefaultScene(t, true)
	neighbour := r.keyOf(0, "other")
	for _, last := range []string{a, neighbour} {
		r.queues("SET "+a+" v", "SET "+neighbour+" v", "INCR "+last)
		r.sends("EXEC\r\n")
		r.gets("-" + scripts.ErrMixedKeys + "\r\n")
	}
	r.expectsNothing()
}

func TestPlainTransactionIsNotSplitIfTheSettingIsFalse(t *testing.T) {
	r, a, b := newDefaultScene(t, false)
	r.queues("SET "+a+" v", "SET "+b+" v")
	r.core.SplitTransactions = splitNothing // by a reload
	r.sends("EXEC\r\n")
	r.gets("-" + resp.TextCrossSlot + "\r\n")

	r.queues("SET " + a + " v")
	r.sends("SET " + b + " v\r\nEXEC\r\n")
	r.gets(refusedApart)
	r.expectsNothing()
}

func TestOnlyACacheSplitsByDefault(t *testing.T) {
	core, loop := newUnconnectedCore(t, router.Pool{}, 3, nil)
	r := rerouteSceneOf(t, core, loop)
	r.queues("SET " + r.keyOf(0, "k") + " v")
	r.sends("SET " + r.keyOf(1, "k") + " v\r\nEXEC\r\n")
	r.gets("-" + locate.ErrCrossSlot + "\r\n-" + multi.ErrAbort + "\r\n")
}

func TestPlainTransactionIsNotSplitAfterWatch(t *testing.T) {
	r, a, b := newDefaultScene(t, false)
	r.sends("WATCH " + a + "\r\n")
	r.expects(r.home(0), "WATCH "+a).replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.queues("SET " + a + " v")
	r.sends("SET " + b + " v\r\nEXEC\r\n")
	r.gets("-" + locate.ErrCrossSlot + "\r\n-" + multi.ErrAbort + "\r\n")
}

func TestTransactionThatIsNoLongerPlainIsRefusedIfItsKeysMoveApart(t *testing.T) {
	r, _, _ := newDefaultScene(t, false)
	r.serves(r.view(0))
	a, b := r.keyAt(0, 1, "k"), r.keyAt(0, 2, "k")
	r.serves(r.view())
	r.queues("SET "+a+" 1", "SET "+b+" 1", "PUBLISH news x")
	r.takesOut(0)
	r.sends("EXEC\r\n")
	r.gets("-" + multi.ErrKeysMoved + "\r\n")
	r.expectsNothing()
}

func TestPlainTransactionFollowsItsKeysToARefuge(t *testing.T) {
	r, a, b := newDefaultScene(t, true)
	r.queues("DEL " + a + " " + b)
	r.takesOut(0)
	r.sends("EXEC\r\n")
	r.expects(r.home(1), "MULTI", "DEL "+b, "EXEC").replies(executedOne)
	r.expects(r.placeOf(a), "MULTI", "DEL "+a, "EXEC").replies(executedOne)
	r.gets("*1\r\n:2\r\n")
	r.takesRecorded(0, a)
}

package proxy

import (
	"strings"
	"testing"

	"ringmain/internal/state/record"
	"ringmain/proxy/multi"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
)

var (
	splitMain    = map[string]scripts.Splitting{"main": scripts.SplitAll}
	splitNothing = map[string]scripts.Splitting{"main": scripts.SplitNone}
)

// newSplitScene returns a scene with split_transactions. The keys a and b belong to the servers with these names.
func newSplitScene(t *testing.T) (r *rerouteScene, a, b string) {
	r = newRerouteScene(t, 3)
	r.core.SplitTransactions = splitMain
	return r, r.keyOf(0, "k"), r.keyOf(1, "k")
}

// queues sends MULTI and these commands, which must be accepted.
func (sc *scene) queues(commands ...string) {
	sc.Helper()
	sc.sends("MULTI\r\n" + strings.Join(commands, "\r\n") + "\r\n")
	sc.gets("+OK\r\n" + strings.Repeat("+QUEUED\r\n", len(commands)))
}

const (
	executedOne = "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n"
	abortedOne  = "+OK\r\n-OOM full\r\n-" + multi.ErrAbort + "\r\n"
)

func TestSplitTransactionIsUncertainOnlyIfAPartMayHaveWritten(t *testing.T) {
	const aborted = multi.ErrAbort + " OOM full"
	for _, test := range []struct{ command, replyA, replyB, want string }{
		{"INCR", executedOne, abortedOne, multi.ErrInPart + "a: " + aborted},
		{"INCR", abortedOne, executedOne, multi.ErrInPart + "b: " + aborted},
		{"INCR", abortedOne, abortedOne, aborted},
		{"TTL", executedOne, abortedOne, aborted},
		{"TTL", abortedOne, executedOne, multi.ErrInPart + "b: " + aborted},
		{"TTL", executedOne, "-NOPERM\r\n:1\r\n-ERR EXEC without MULTI\r\n", multi.ErrInPart + "b: " + multi.ErrNoMulti + "NOPERM"},
		{"TTL", executedOne, "+OK\r\n+QUEUED\r\n*0\r\n", multi.ErrInPart + "b: UNCERTAIN the server's reply to EXEC does not match the transaction's commands"},
	} {
		r, a, b := newSplitScene(t)
		r.queues(test.command+" "+a, "PUBLISH news x", "INCR "+b)
		r.sends("EXEC\r\n")
		r.expects(r.home(0), "MULTI", test.command+" "+a, "EXEC").replies(test.replyA)
		r.expects(r.home(1), "MULTI", "INCR "+b, "EXEC").replies(test.replyB)
		r.gets("-" + test.want + "\r\n")
		r.expectsNothing()
	}
}

func TestSplitTransactionPublishesAfterAllPartsEvenIfItsClientHasLeft(t *testing.T) {
	r, a, b := newSplitScene(t)
	r.queues("PUBLISH news x", "INCR "+a, "INCR "+b)
	r.sends("EXEC\r\n")
	r.expects(r.home(0), "MULTI", "INCR "+a, "EXEC").replies(executedOne)
	last := r.expects(r.home(1), "MULTI", "INCR "+b, "EXEC")
	r.s.Closed(nil)
	r.expectsNothing()
	last.replies(executedOne)
	r.settle()
	var sent []string
	for _, w := range r.conns {
		sent = append(sent, w.requests...)
	}
	if len(sent) != 1 || sent[0] != "PUBLISH news x" || count(r.core, "queuedBytes") != 0 {
		t.Errorf("sent %q, and %d bytes are still counted", sent, count(r.core, "queuedBytes"))
	}
}

func TestSplitTransactionSendsNothingIfAPartCannotRun(t *testing.T) {
	for want, change := range map[string]func(*rerouteScene){
		`CLUSTERDOWN node "b" (b) of pool "main" is down: it hangs`: func(r *rerouteScene) { r.core.Servers.SetDown(1, "hangs") },
		multi.ErrKeysMoved: func(r *rerouteScene) { r.takesOut(0) }, // a refuge cannot execute MOVE
		resp.TextCrossSlot: func(r *rerouteScene) { r.core.SplitTransactions = nil },
	} {
		r, a, b := newSplitScene(t)
		r.queues("MOVE "+a+" 1", "INCR "+b)
		change(r)
		r.sends("EXEC\r\nEXEC\r\n")
		r.gets("-" + want + "\r\n-ERR EXEC without MULTI\r\n")
		r.expectsNothing()
	}
}

func TestTransactionIsSplitIfItsKeysMoveApart(t *testing.T) {
	r, _, _ := newSplitScene(t)
	r.serves(r.view(0))
	a, b := r.keyAt(0, 1, "k"), r.keyAt(0, 2, "k")
	r.serves(r.view())
	r.queues("DEL " + a + " " + b)
	r.takesOut(0)
	r.sends("EXEC\r\n")
	r.expects(r.placeOf(b), "MULTI", "DEL "+b, "EXEC").replies(executedOne)
	r.expects(r.placeOf(a), "MULTI", "DEL "+a, "EXEC").replies(executedOne)
	r.gets("*1\r\n:2\r\n")
	r.takesRecorded(0, a, b)
}

func TestTransactionIsWholeIfItsKeysMoveTogether(t *testing.T) {
	r, _, _ := newSplitScene(t)
	r.serves(r.view(0))
	a, b := r.keyAt(0, 1, "k"), r.keyAt(0, 2, "k")
	r.queues("DEL "+a+" "+b, "WAIT 0 0")
	r.holdsForReturn(0)
	r.serves(r.view())
	r.sends("EXEC\r\n")
	r.expects(r.home(0), "MULTI", "DEL "+a+" "+b, "WAIT 0 0", "EXEC")
}

func TestFleetRecordsOnlyTheReroutedPartOfASplitTransaction(t *testing.T) {
	const script = `EVAL "return(redis.call('del',ARGV[1]))" 1 `
	for _, undeclared := range []bool{false, true} {
		r := newRecordScene(t)
		r.core.SplitTransactions = splitMain
		up := r.keyOf(1, "k")
		key, want := up, adds(r.a)
		if undeclared {
			key, want = r.a, voids(record.Undeclared)
		}
		r.queues("MSET "+up+" 1 "+r.a+" 2", script+key+" x")
		r.sends("EXEC\r\n")
		if got := r.pending()[0]; got != want {
			t.Errorf("the refuge first gets %q, want %q", got, want)
		}
	}
}

func TestHugePartOfASplitTransactionGetsADedicatedConnection(t *testing.T) {
	r, a, b := newSplitScene(t)
	value := strings.Repeat("x", session.HugeRequest)
	r.sends("MULTI\r\nINCR " + b + "\r\n" + string(resp.AppendCommand(nil, "APPEND", a, value)))
	r.client.takeOutput()
	if left := r.sends("EXEC\r\nGET " + a + "\r\n"); left == "" {
		t.Error("GET can overtake the transaction")
	}
	r.expectsDedicated(0, 1, 1)
	r.expects(r.home(0), "MULTI", "APPEND "+a+" "+value, "EXEC").replies(executedOne)
	r.expects(r.home(1), "MULTI", "INCR "+b, "EXEC").replies(executedOne)
	r.gets("*2\r\n:1\r\n:1\r\n")
	r.expectsDedicated(0, 0, 1)
}

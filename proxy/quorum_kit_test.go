package proxy

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/ioloop"
)

// fakeExecutor is an Executor that answers when the test calls done.
type fakeExecutor struct {
	calls     []*fakeCall
	immediate string        // if set, the reply to all calls, which is sent at once
	refusal   *misfit.Error // replaces immediate
}

type fakeCall struct {
	QuorumCall
	done      func([]byte)
	fail      func(*misfit.Error)
	cancelled int
}

// Execute implements Executor.
func (k *fakeExecutor) Execute(_ ioloop.Loop, call QuorumCall, done misfit.ReplyFunc) (cancel func()) {
	c := &fakeCall{QuorumCall: call.Copy(nil), done: func(reply []byte) { done(reply, nil) }, fail: done.Fail}
	k.calls = append(k.calls, c)
	if k.refusal != nil {
		c.fail(k.refusal)
		return nil
	}
	if k.immediate != "" {
		c.done([]byte(k.immediate))
		return nil
	}
	return func() { c.cancelled++ }
}

// Locks implements LockLister.
func (k *fakeExecutor) Locks(_ ioloop.Loop, pattern []byte, protocol int, done func([]byte)) {
	k.calls = append(k.calls, &fakeCall{QuorumCall: QuorumCall{Name: "locks", Args: [][]byte{pattern}, Protocol: protocol}, done: done})
}

// Counters implements CounterLister.
func (k *fakeExecutor) Counters(_ ioloop.Loop, pattern []byte, protocol int, done func([]byte)) {
	k.calls = append(k.calls, &fakeCall{QuorumCall: QuorumCall{Name: "counters", Args: [][]byte{pattern}, Protocol: protocol}, done: done})
}

func (c *fakeCall) String() string {
	return fmt.Sprintf("%s: %s, keys at %v, RESP%d", c.Name, bytes.Join(c.Args, []byte(" ")), c.Keys, c.Protocol)
}

// quorumScene is a client of a core with patterns for locks, for counters, and for locks that are
// ordinary keys (mode: owner).
type quorumScene struct {
	*poolScene
	locks, counters *fakeExecutor
}

// newQuorumScene returns a quorumScene whose core has this number of servers for ordinary keys.
func newQuorumScene(t *testing.T, servers int) *quorumScene {
	f := newPoolScene(t, servers)
	sc := &quorumScene{f, &fakeExecutor{}, &fakeExecutor{}}
	contains := func(text string) func([]byte) bool {
		return func(key []byte) bool { return bytes.Contains(key, []byte(text)) }
	}
	f.core.QuorumKeys = []QuorumKeys{
		{Name: `locks[0] "owned-lock:*"`, Kind: KindLock, Matches: contains("owned-lock:")},
		{Name: `locks[1] "lock:*"`, Kind: KindLock, Allows: "SET NX", Matches: contains("lock:"), Executor: sc.locks},
		{Name: `counters[0] "*count:*"`, Kind: KindCounter, Matches: contains("count:"), Executor: sc.counters},
	}
	f.core.Locks = sc.locks
	return sc
}

// newTenantQuorumScene returns a quorumScene whose client uses an account with the key_prefix a:.
func newTenantQuorumScene(t *testing.T) *quorumScene {
	sc := newQuorumScene(t, 1)
	set := newTenantScene(t).core.Users
	sc.core.Users, sc.core.Local.Users = set, set
	sc.scene = sc.newClient(2)
	sc.sends("AUTH a p\r\n")
	sc.gets("+OK\r\n")
	return sc
}

// expects checks the calls since it was last called, and returns them. want has the result of
// String for each call.
func (k *fakeExecutor) expects(t *testing.T, want ...string) []*fakeCall {
	t.Helper()
	calls := k.calls
	k.calls = nil
	var got []string
	for _, c := range calls {
		got = append(got, c.String())
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Fatalf("the executor gets %q, want %q", got, want)
	}
	return calls
}

// executes sends a command on a lock. It returns the call that the executor gets, and checks that its String
// method returns want.
func (sc *quorumScene) executes(input, want string) *fakeCall {
	sc.Helper()
	if left := sc.sends(input); left != "" {
		sc.Fatalf("the session has not processed %q", left)
	}
	return sc.locks.expects(sc.T, want)[0]
}

// refuses checks that the command returns an error with all these words.
func (sc *quorumScene) refuses(input string, words ...string) {
	sc.Helper()
	if left := sc.sends(input); left != "" {
		sc.Fatalf("the session has not processed %q", left)
	}
	got := sc.client.takeOutput()
	if !strings.HasPrefix(got, "-ERR ") || strings.Count(got, "\r\n") != 1 {
		sc.Errorf("%q gets %q", input, got)
	}
	for _, word := range words {
		if !strings.Contains(got, word) {
			sc.Errorf("%q gets %q, which lacks %q", input, got, word)
		}
	}
	if len(sc.locks.calls)+len(sc.counters.calls) > 0 {
		sc.Errorf("%q is executed", input)
	}
}

package proxy

import (
	"bytes"
	"testing"
)

func refusalOf(prefix string) *Refusals {
	return &Refusals{{Kind: KindLock, Refusal: "LOCKSET no", Matches: func(key []byte) bool { return bytes.HasPrefix(key, []byte(prefix)) }}}
}

func TestRefusedKeysReachNeitherAPoolNorAQuorum(t *testing.T) {
	sc := newQuorumScene(t, 1)
	file := sc.core.Config
	sc.core.Refuse(refusalOf("lock:"))
	sc.core.Reconfigure(file)
	for _, input := range []string{"SET lock:x t NX PX 9", "GET lock:x", "MGET a lock:x", "DEL a lock:x", "RENAME a lock:x", "EVAL s 1 lock:x", "WATCH lock:x",
		"BLPOP lock:x 0", "RINGMAIN.LOCK lock:x t PX 9"} {
		sc.sends(input + "\r\n")
		sc.gets("-LOCKSET no\r\n")
	}
	sc.sends("MULTI\r\nINCR lock:x\r\nEXEC\r\n")
	sc.gets("+OK\r\n-LOCKSET no\r\n-EXECABORT Transaction discarded because of previous errors.\r\n")
	sc.core.Refuse(nil)
	sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP2")
}

func TestRefusalAbortsAQueuedTransaction(t *testing.T) {
	for _, key := range []string{"plain", "count:x"} {
		sc := newQuorumScene(t, 1)
		sc.sends("MULTI\r\nINCR " + key + "\r\n")
		sc.core.Refuse(refusalOf(key))
		sc.sends("EXEC\r\n")
		sc.gets("+OK\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of previous errors.\r\n")
	}
}

func TestEndOfRefusalsLeavesNoPatternToMatch(t *testing.T) {
	sc := newPoolScene(t, 1)
	sc.core.Refuse(refusalOf("a"))
	sc.core.Refuse(refusalOf("b"))
	if sc.core.Refuse(nil); sc.core.QuorumKeys != nil {
		t.Errorf("the patterns are %v", sc.core.QuorumKeys)
	}
}

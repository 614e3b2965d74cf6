package proxy

import (
	"testing"

	"ringmain/router"
)

func TestExecutorGetsTheNamesOfKeysInTheirDatabase(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.core.Databases, sc.s.Client().Database = router.NewDatabases(1), 1
	sc.sends("MGET count:a count:b\r\n")
	sc.counters.expects(t, "mget: MGET __ringmain:db1:count:a __ringmain:db1:count:b, keys at [1 2], RESP2")
}

func TestWatchOfALockDoesNotCoverAnotherDatabase(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.core.Databases = router.NewDatabases(1)
	sc.sends("WATCH lock:x\r\nGET lock:x\r\n")
	sc.locks.expects(t, "get: GET lock:x, keys at [1], RESP2")[0].done([]byte("$1\r\nt\r\n"))
	sc.s.Client().Database = 1
	sc.sends("MULTI\r\n")
	sc.client.takeOutput()
	sc.refuses("DEL lock:x\r\n", "is not supported")
}

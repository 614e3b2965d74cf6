package proxy

import (
	"testing"

	"ringmain/internal/consensus/misfit"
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

// Digests of scripts that release a lock. The first selects a database.
const selectingRelease, plainRelease = "df51f6837dcfe303d334e6abea9aeae192bab216", "647c65a442733a1aa440f99908d249d13b4d6c4a"

func TestLockScriptThatSelectsAListedDatabaseGetsItsKeys(t *testing.T) {
	for _, c := range []struct {
		own                   int
		digest, argument, key string
	}{
		{0, selectingRelease, "1", "__ringmain:db1:lock:x"},
		{1, selectingRelease, "0", "lock:x"},
		{0, selectingRelease, "2", "lock:x"}, // the engine refuses it
		{0, plainRelease, "1", "lock:x"},
		{2, selectingRelease, "1", "__ringmain:db1:lock:x"},
	} {
		sc := newQuorumScene(t, 1)
		sc.core.Databases, sc.s.Client().Database = router.NewDatabases(1), c.own
		request := func(key string) string { return "EVALSHA " + c.digest + " 1 " + key + " " + c.argument + " t" }
		sc.executes(request("lock:x")+"\r\n", "evalsha: "+request(c.key)+", keys at [3], RESP2")
	}
}

func TestUnlistedDatabaseHasNoLocksForAScriptThatStaysInIt(t *testing.T) {
	for _, rest := range []string{selectingRelease + " 1 lock:x 2 t", plainRelease + " 1 lock:x 0"} {
		sc := newQuorumScene(t, 1)
		sc.s.Client().Database = 2
		sc.refuses("EVALSHA "+rest+"\r\n", "add 2 to")
	}
}

func TestMisfitsHaveTheDatabaseThatAScriptSelects(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.core.Caches, sc.core.StrictKeys = map[string]bool{"main": true}, map[string]bool{"main": true}
	sc.locks.refusal = misfit.Database.Errorf("the script selects database 3, which has no lock keys")
	sc.sendsAll("EVALSHA " + selectingRelease + " 1 lock:x 3 t\r\nEVALSHA " + selectingRelease + " 1 mutex:x 3 t\r\n")
	got := sc.misfits()
	if len(got.Refusals) != 1 || got.Refusals[0].Example.Database != 3 || len(got.Cached) != 1 || got.Cached[0].Source.Database != 3 || !got.Cached[0].Source.IsUnlisted {
		t.Errorf("the misfits are %+v", got)
	}
}

func TestTenantRunsNoLockScriptThatSelectsADatabaseOnAPool(t *testing.T) {
	sc := newTenantQuorumScene(t)
	sc.sends("EVALSHA " + selectingRelease + " 1 ordinary 1 t\r\n")
	sc.gets("-" + errNoScript + "\r\n")
}

// The connections of database 1 are not ready, so their servers might still have the script's text.
func TestKnownDigestOnALockDoesNotWaitForThePool(t *testing.T) {
	for key, waits := range map[string]bool{"lock:x": false, "owned-lock:x": true, "ordinary": true} {
		sc := newQuorumScene(t, 1)
		sc.core.Databases, sc.s.Client().Database = router.NewDatabases(1), 1
		if left := sc.sends("EVALSHA " + plainRelease + " 1 " + key + " t\r\n"); (left != "") != waits {
			t.Errorf("%s: waits is %t", key, !waits)
		}
	}
}

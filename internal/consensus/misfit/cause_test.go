package misfit

import (
	"strings"
	"testing"
)

func TestEachCauseHasAReasonAndACure(t *testing.T) {
	for c := None + 1; c < Causes; c++ {
		if e := c.Explain(); e.Reason == "" || !strings.HasSuffix(e.Cure, ".") {
			t.Errorf("cause %d: %+v", c, e)
		}
	}
}

// TestRefusedCommandsReachTheLogWithTheirCures, in package integration, gets the errors from the engines.
func TestOnlyRefusalsHaveACause(t *testing.T) {
	for reply, want := range map[string]Cause{
		"+OK": None, "$-1": None, "$15\r\n-ERR need a TTL": None, "-ERR syntax error": None, "-ERR ERROR": None,
		"-ERR increment or decrement would overflow":     None,
		"-NOSCRIPT No matching script. Please use EVAL.": None, "-NOQUORUM the servers are overloaded": None, "-ERR the client has disconnected": None,
		"-TRYAGAIN too many commands wait for counters": Overload, "-ERR too many commands wait for locks of locks[0]": Overload,
		"-ERR the lock has been held for longer than max_hold, 1m0s":                LongHold,
		"-ERR counters[0]: there are as many keys as max_keys allows, 5":            MaxKeys,
		"-ERR the script of Redisson is not supported on lock keys (locks[0]): why": UnknownScript,
		"-ERR the script of a library selects database 7, which has no lock keys":   Database,
		"-ERR something new": Other,
	} {
		if got, _ := OfReply([]byte(reply + "\r\n")); got != want {
			t.Errorf("%q has the cause %d, want %d", reply, got, want)
		}
	}
}

func TestCuresThatTakeCountersOffTheQuorumSayThatTheyStartOver(t *testing.T) {
	for _, c := range []Cause{Expiry, Unsupported, Transaction} {
		if cure := c.Explain().Cure; !strings.Contains(cure, "start over") {
			t.Error(cure)
		}
	}
}

func TestOnlyAValueThatRedisWouldStoreIsAMisfit(t *testing.T) {
	for command, want := range map[string]Cause{"set": NotInteger, "setnx": NotInteger, "getset": NotInteger, "incrby": None} {
		if got, _ := OfCounterReply(command, []byte("-ERR value is not an integer or out of range\r\n")); got != want {
			t.Errorf("%s has the cause %d, want %d", command, got, want)
		}
	}
}

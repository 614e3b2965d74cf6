package misfit

import (
	"errors"
	"fmt"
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

func TestOnlyRefusalsHaveACause(t *testing.T) {
	for err, want := range map[*Error]Cause{
		AsInRedis("ERR syntax error"): None, Failure("NOQUORUM the servers are overloaded"): None, From(errors.New("UNCERTAIN perhaps")): None,
		LongHold.Errorf("more than max_ttl"): LongHold, From(fmt.Errorf("stopped: %w", MaxKeys.Errorf("full"))): MaxKeys,
		Failure("ERR something new"): Other, From(errors.New("ERR from elsewhere")): Other,
	} {
		if err.Cause != want {
			t.Errorf("%q has the cause %d, want %d", err, err.Cause, want)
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

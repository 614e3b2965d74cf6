package sample

import (
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

type fleet struct{}

func (fleet) start(t *testing.T) { tier.Needs(t, tier.Turn) }

type sidecar struct{}

func (sidecar) start(*testing.T) {}

func flood(t *testing.T) { tier.Overload(t) }

var faults = map[string]func(*testing.T){"flood": flood}

func TestMain(m *testing.M) { m.Run() }

func TestItself(t *testing.T) { tier.Needs(t, tier.Race, tier.Newer) }

func TestMethod(t *testing.T) { t.Run("fleet", fleet{}.start) }

func TestNamesakes(t *testing.T) {
	flood := sidecar{}
	flood.start(t)
}

func TestLong(t *testing.T) { tier.Long(t) }

func TestVersion(t *testing.T) { redistest.NeedRedis70(t) }

func TestTable(t *testing.T) {
	tier.Needs(t, tier.Race)
	for name, fault := range faults {
		t.Run(name, fault)
	}
}

package integration

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/testkit/tier"
)

// poolState returns the state of the pool main in the HTTP API.
func (r *ringmain) poolState(t *testing.T) api.PoolState {
	t.Helper()
	var got struct{ Pools []api.PoolState }
	if status, body := r.get(t, "/api/pools"); json.Unmarshal([]byte(body), &got) != nil || len(got.Pools) != 1 {
		t.Fatalf("%d %s", status, body)
	}
	return got.Pools[0]
}

// awaitTopLine waits until the first finding has a level, and begins with text.
func (r *ringmain) awaitTopLine(t *testing.T, level, text string) {
	t.Helper()
	eventually(t, "the top line says: "+text, func() bool {
		var got struct {
			Findings []struct{ Level, Text string }
		}
		_, body := r.get(t, "/api/status")
		succeed(t, json.Unmarshal([]byte(body), &got))
		return got.Findings[0].Level == level && strings.HasPrefix(got.Findings[0].Text, text)
	})
}

func TestAPIAndInfoShowThatADrainedServerIsRerouted(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	t.Run("keep", func(t *testing.T) { expectDrainInAPIAndInfo(t, "$1\r\nv\r\n") })
	t.Run("forget", func(t *testing.T) { expectDrainInAPIAndInfo(t, "$-1\r\n", forgetting) })
}

// expectDrainInAPIAndInfo drains a server. meanwhile is the reply to a read of its key.
func expectDrainInAPIAndInfo(t *testing.T, meanwhile string, options ...option) {
	st := newSceneTest(t, 3, append(options, rerouting(soon), withAdminToken)...)
	o, w := newOperator(t, st.proxy), dial(t, st.proxy.addr)
	key := st.keyOn(t, 1)
	unused := "{" + key + "}unused"
	expect(t, "SET", w.do("SET", unused, "v"), "+OK\r\n")
	o.must("drain", "b")
	if b := st.proxy.poolState(t).Servers[1]; b.State != "rerouted" || b.Reason != "is drained" {
		t.Errorf("after drain: %+v", b)
	}
	if state, reason := st.state(t, "b"); state != "rerouted" || reason != "is drained" {
		t.Errorf("INFO shows %s, %s", state, reason)
	}
	expect(t, "a key of a drained server", w.do("GET", key), meanwhile)
	for args, want := range map[string]string{
		"drain b": "is drained already", "drain main/a": "max_down_percent", "undrain c": "is not drained", "adopt main": "no server holds data",
	} {
		if out, err := o.run(strings.Fields(args)...); err == nil || !strings.Contains(out, want) || strings.Count(out, "\n") != 1 {
			t.Errorf("%s: %s, %v", args, out, err)
		}
	}
	o.must("undrain", "main/b")
	if b := st.proxy.poolState(t).Servers[1]; b.State != "up" || b.Reason != "is back" {
		t.Errorf("after undrain: %+v", b)
	}
	expect(t, "the key that was read during the drain", w.do("GET", key), meanwhile)
	expect(t, "a key that was not used during the drain", w.do("GET", unused), "$1\r\nv\r\n")
}

// The controller checks servers in turn, also while one of them hangs.
func TestServerIsReroutedWhileAnotherOneHangs(t *testing.T) {
	tier.Needs(t, tier.Race)
	st := newSceneTest(t, 5, rerouting(soon), noticingHangs, withAdminToken, requestTimeout(2*testTimeout)) // so nothing may wait for a reply
	key := st.keyOn(t, 0)
	began := time.Now()
	if err := st.servers[1].Stop(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it is rerouted", func() bool { return st.proxy.poolState(t).Servers[1].State == "rerouted" })
	st.servers[0].Kill()
	eventually(t, "another server is rerouted, too", func() bool { return st.proxy.poolState(t).Servers[0].State == "rerouted" })
	expect(t, "GET", dial(t, st.proxy.addr).do("GET", key), "$-1\r\n")
	if took := time.Since(began); tier.IsTorture() && took > 10*time.Second {
		t.Errorf("it took %v", took)
	}
	if err := st.servers[1].Continue(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it is back", func() bool { return st.proxy.poolState(t).Servers[1].State == "up" })
}

func TestServersThatWereNeverReachedAreNotReportedUp(t *testing.T) {
	list := startRedis(t, 2)
	for _, s := range list {
		s.Kill()
	}
	r := start(t, servers(list...), rerouting(soon), withAdminToken)
	for i, b := range r.poolState(t).Servers {
		if b.State != "down" || b.Reason == "" || b.Since.IsZero() || b.Falls != 0 {
			t.Errorf("server %d is reported as %+v", i, b)
		}
	}
}

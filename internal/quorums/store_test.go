package quorums

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ringmain/internal/store"
	"ringmain/internal/testkit/storetest"
)

// load waits until a majority of the servers votes, and returns a text.
func (r *testQuorum) load(register store.Register) (text string, revision uint64) {
	r.t.Helper()
	var err error
	for end := time.Now().Add(testTimeout); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if text, revision, err = register.Load(r.t.Context()); err == nil {
			return text, revision
		}
	}
	r.t.Fatal(err)
	return "", 0
}

func TestQuorumIsAStore(t *testing.T) {
	t.Parallel()
	list, addresses := startServers(t, durable...)
	r := startQuorum(t, list, addresses, "")
	s := r.store
	if _, _, err := s.Register("x").Load(t.Context()); err == nil || !strings.Contains(err.Error(), "run: ringmain quorum init safe") {
		t.Errorf("before the quorum is initialised: %v", err)
	}
	r.identify()
	stores := severalStores{s}
	for range 2 {
		stores = append(stores, startQuorum(t, list, addresses, "").store)
	}
	for _, s := range stores {
		r.load(s.Register("x"))
	}
	storetest.Conforms(t, stores)
}

// severalStores are the stores of several proxies. Each operation uses a random one.
type severalStores []store.Store

func (list severalStores) Register(name string) store.Register { return anyRegister{list, name} }

type anyRegister struct {
	stores severalStores
	name   string
}

func (r anyRegister) any() store.Register {
	return r.stores[rand.IntN(len(r.stores))].Register(r.name)
}

func (r anyRegister) Load(ctx context.Context) (string, uint64, error) { return r.any().Load(ctx) }

func (r anyRegister) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	return r.any().Swap(ctx, revision, text)
}

func TestTextsSurviveFailedServers(t *testing.T) {
	t.Parallel()
	list, addresses := startServers(t, durable...)
	r := startQuorum(t, list, addresses, "")
	r.identify()
	s := r.store
	want := map[string]string{}
	swap := func(name string) {
		t.Helper()
		text := strings.Repeat(fmt.Sprint(name, len(want), " "), 10_000)
		for register := s.Register(name); ; {
			current, revision := r.load(register)
			if current == text {
				break // although an earlier swap returned an error
			}
			if _, swapped, err := register.Swap(t.Context(), revision, text); swapped && err == nil {
				break
			}
		}
		want[name] = text
	}
	swap("while all servers are up")
	list[0].Kill()
	swap("while one is down")
	if err := list[0].Restart(); err != nil {
		t.Fatal(err)
	}
	r.awaitBarred(0, "")
	r.do(list[1], "FLUSHALL")
	swap("while one has lost its data")
	r.awaitBarred(1, "does not vote on locks") // its repair has ended
	list[2].Kill()
	for name, text := range want {
		if got, _ := r.load(s.Register(name)); got != text {
			t.Errorf("%q is %.40q", name, got)
		}
	}
}

func TestOperationOutlastsAStallOfTheProxy(t *testing.T) {
	t.Parallel()
	list, addresses := startServers(t, durable...)
	const timeout = 500 * time.Millisecond
	r := startQuorumWithTimeout(t, list, addresses, "", timeout)
	r.identify()
	register := r.store.Register("x")
	r.load(register)
	if !r.q.loop.Post(func() { time.Sleep(2 * timeout) }) {
		t.Fatal("the event loop does not accept the call")
	}
	if _, swapped, err := register.Swap(t.Context(), 0, "late"); !swapped {
		t.Errorf("the late Swap fails: %v", err)
	}
}

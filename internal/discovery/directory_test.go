package discovery

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/sentineltest"
)

func TestDirectoryCountsHeirsOnlyWhileMostSentinelsNameThePrimary(t *testing.T) {
	const first, second = "10.0.0.1:6379", "10.0.0.2:6379"
	s := Settings{Timeout: time.Minute, Log: slog.New(slog.DiscardHandler)}
	var fakes []*sentineltest.Fake
	for range 3 {
		f := sentineltest.NewFake(t)
		f.SetPrimary("m", first, 1, false)
		f.AddReplica("m", "10.0.0.8:6379", first, "s_down,slave")
		f.AddReplica("m", "10.0.0.9:6379", first, "slave,disconnected")
		fakes = append(fakes, f)
		s.Sentinels = append(s.Sentinels, f.Address)
	}
	fakes[2].AddReplica("m", second, "10.0.0.7:6379", "slave") // one sentinel is enough to promote it
	d := NewDirectory(s)
	if _, err := d.Find(t.Context(), "other"); err == nil || !strings.Contains(err.Error(), "no sentinel knows of other") {
		t.Errorf("an unknown name gives %v", err)
	}

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { d.Run(ctx, func(string, string, Answer) {}) })
	await := func(address string, heirs int, confirmed bool) {
		t.Helper()
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(time.Minute); ; <-tick.C {
			d.Soon()
			got, _ := d.Address("m")
			n, ok := d.Heirs("m")
			if got == address && n == heirs && ok == confirmed {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("the primary is %q with %d heirs (%v), want %q with %d (%v)", got, n, ok, address, heirs, confirmed)
			}
		}
	}
	await(first, 1, true)
	fakes[0].SetPrimary("m", second, 2, true)
	await(second, 0, false)
	fakes[1].SetPrimary("m", second, 2, true)
	await(second, 0, true)
}

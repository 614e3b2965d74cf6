package fleet

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// listedPool is a pool whose servers show one standby. Its shared readings may be outdated.
type listedPool struct {
	poolFile
	shared, fresh coordination.FileTag
	asked         time.Duration
}

func listWith(tag coordination.FileTag) []string {
	return []string{"id=1 name=" + peers.PlansName + tag.Word()}
}

func (p *listedPool) ClientLists(context.Context, []string) []string { return listWith(p.fresh) }
func (p *listedPool) SharedLists([]string) ([]string, time.Duration) {
	return listWith(p.shared), p.asked
}

// besideStandby returns a member that knows of one standby.
func besideStandby(t *testing.T) (*Fleet, *listedPool) {
	f := memberWith("abc", &textRegister{}, &textRegister{})
	tag := coordination.FileTag{Process: "ab12", List: "1", Origin: coordination.WasStanding}
	pool := &listedPool{poolFile: poolFile{cfg: f.file()}, shared: tag, fresh: tag}
	f.host, f.census.wanted = pool, make(chan struct{}, 1)
	f.listed.Store(&f.files.began)
	f.census.summary.Store(&summary{Standbys: 1})
	if _, err := f.changeFiles(t.Context(), func(*coordination.Files, state.Layout) {}); err != nil {
		t.Fatal(err)
	}
	return f, pool
}

func TestSharedReadingsKeepACensusValidWhileTheyAgreeWithIt(t *testing.T) {
	f, pool := besideStandby(t)
	now := f.world.Clock()
	f.census.latest.Store(&takenCensus{tags: []coordination.FileTag{pool.fresh}, asked: now - time.Hour, pause: censusPause(0)})
	if f.Census().Tags != nil {
		t.Fatal("an old census is valid")
	}
	pool.asked = now - 20*time.Second
	if !f.confirmCensus(now) {
		t.Fatal("the same tags confirm nothing")
	}
	if c := f.Census(); len(c.Tags) != 1 || c.Age < 20*time.Second || c.Age >= time.Hour {
		t.Errorf("the census is not as old as the readings: %+v", c)
	}
	if pool.shared.List = "2"; f.confirmCensus(now + time.Second) {
		t.Error("another tag confirms the census")
	}
}

func TestOrderSeesTheKeepDataOfAStandbyThatHasJustReloaded(t *testing.T) {
	f, pool := besideStandby(t)
	pool.fresh.KeepData = "77"
	ctx, stop := context.WithCancel(t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	work.Go(func() { f.takeCensuses(ctx) })
	if err := f.checkKeepData(ctx); err == nil || !strings.Contains(err.Error(), "ab12") {
		t.Errorf("got %v", err)
	}
}

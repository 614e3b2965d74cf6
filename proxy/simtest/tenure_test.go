package simtest

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/proxy"
	"ringmain/proxy/local"
	"ringmain/proxy/tenure"
	"ringmain/resp"
	"ringmain/router"
)

var errOvertaken = errors.New("a write that was left at a frozen proxy has overwritten a newer one")

// freezing calls freeze after the session has taken input, so that the process stops before it sends the requests.
type freezing struct {
	ioloop.Handler
	freeze func()
}

func (f freezing) Data(b []byte) int {
	defer f.freeze()
	return f.Handler.Data(b)
}

// freezeScene is a client that leaves a write at a frozen proxy, and writes again through a second one.
type freezeScene struct {
	// tenureTime is the freeze that ends a tenure.
	tenureTime time.Duration
	// isSubstitute is set if the freeze is shorter than that. The client is sent back to the second proxy when the first has dropped it.
	isSubstitute bool
	// In the mutant, the first proxy's listener has no tenures.
	mutant bool
}

var freezeScenes = map[string]freezeScene{
	"each names itself": {tenureTime: time.Second},
	"the members agree": {tenureTime: 3 * time.Second},
	"a substitute":      {tenureTime: 3 * time.Second, isSubstitute: true},
}

// run freezes the first proxy before or while it takes the write.
func (sc freezeScene) run(seed uint64, trace io.Writer) error {
	const address = "10.0.0.1:7000"
	tenureTime := sc.tenureTime
	p := &processes{} // without the tap of newProcesses, which delivers output that an abort has discarded
	p.scene = newScene(seed, trace, options{servers: 2, loops: 1, configure: func(_ *scene, cfg *proxy.Config, pool router.Pool) {
		p.cfg, cfg.Snapshot = cfg, snapshotOf(pool)
	}})
	p.startSecond()
	loop, clock := p.loops[0], func() time.Duration { return p.w.Now() + 1 }
	office := tenure.NewOffice(clock)
	office.SetPools([]string{p.cfg.Backends[0].Pool})
	current := office.Begin(clock() + tenureTime)
	var extend func()
	extend = func() {
		if current.Extend(clock() + tenureTime) {
			loop.After(100*time.Millisecond, extend)
		}
	}
	extend()
	settings := local.ListenerSettings{Scope: router.ByRoutes, Office: office, SentinelName: "main"}
	seat := func(member string, returning map[string]time.Duration) {
		roster := &tenure.Roster{Members: []tenure.Member{{ID: member, Address: member + ":1", Stint: member}}}
		office.Seat(&tenure.Seating{Own: "first", Rosters: map[string]*tenure.Roster{"main": roster}, Returning: returning})
	}
	if sc.isSubstitute {
		seat("first", nil)
	}
	if sc.mutant {
		settings.Office = nil
	}
	freezesAtInput := false
	p.w.Listen(address, loop, func() ioloop.Handler {
		p.ids++
		return freezing{p.cores[0].NewSession(p.ids, router.ByRoutes).Through(local.NewListener(settings)), func() {
			if freezesAtInput {
				freezesAtInput = false
				loop.Pause()
			}
		}}
	})
	var values []string
	p.observe = func(_ *server, _ int64, args [][]byte) {
		if string(args[0]) == "SET" {
			values = append(values, string(args[2]))
		}
	}
	write := func(address, value string, before func(), lasts time.Duration) error {
		peer, err := p.w.DialPeer(clientHost, address)
		if err != nil {
			return err
		}
		p.run(p.between(0, time.Second))
		before()
		_, err = peer.Write(resp.AppendCommand(nil, "SET", "key", value))
		p.run(lasts)
		return err
	}

	p.run(time.Second)
	pause := 2 * tenureTime
	if sc.isSubstitute {
		pause = tenureTime / 100
	}
	err := errors.Join(write(address, "first", func() {}, time.Second), write(address, "old", func() {
		if freezesAtInput = p.w.Rand().IntN(2) == 0; !freezesAtInput {
			loop.Pause()
		}
	}, pause))
	if sc.isSubstitute {
		seat("second", map[string]time.Duration{"second": 0})
		if p.run(time.Second); !office.IsSettled() {
			loop.Resume()
		}
		for !office.IsSettled() {
			p.run(time.Millisecond)
		}
	}
	err = errors.Join(err, write(proxyAddress(1), "new", func() {}, time.Second))
	loop.Resume()
	p.run(2 * time.Second)
	switch got := fmt.Sprint(values); {
	case err != nil || got == "[first new]" || sc.isSubstitute && got == "[first old new]":
		return err
	case got == "[first new old]":
		return errOvertaken
	default:
		return fmt.Errorf("the servers have executed the writes %s", got)
	}
}

func TestThawedProxyExecutesNoWriteThatWasLeftBehind(t *testing.T) {
	for name, sc := range freezeScenes {
		t.Run(name, func(t *testing.T) { explore(t, costlySeeds(100, 5000), sc.run) })
	}
}

func TestAProxyWithoutTenuresIsCaught(t *testing.T) {
	for name, sc := range freezeScenes {
		sc.mutant = true
		if _, err := firstFailure(10, sc.run); !errors.Is(err, errOvertaken) {
			t.Errorf("%s: got %v, want: %v", name, err, errOvertaken)
		}
	}
}

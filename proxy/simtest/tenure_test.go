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

// leaveAFrozenProxy freezes a proxy before or while it takes a write. The client writes again through a second proxy, and then the first
// one thaws. In the mutant, the first proxy's listener has no tenures.
func leaveAFrozenProxy(seed uint64, trace io.Writer, mutant bool) error {
	const address, tenureTime = "10.0.0.1:7000", time.Second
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
			loop.After(tenureTime/10, extend)
		}
	}
	extend()
	settings := local.ListenerSettings{Scope: router.ByRoutes, Office: office}
	if mutant {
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
	write := func(address, value string, before func()) error {
		peer, err := p.w.DialPeer(clientHost, address)
		if err != nil {
			return err
		}
		p.run(p.between(0, tenureTime))
		before()
		_, err = peer.Write(resp.AppendCommand(nil, "SET", "key", value))
		p.run(2 * tenureTime)
		return err
	}

	p.run(time.Second)
	err := errors.Join(write(address, "first", func() {}), write(address, "old", func() {
		if freezesAtInput = p.w.Rand().IntN(2) == 0; !freezesAtInput {
			loop.Pause()
		}
	}), write(proxyAddress(1), "new", func() {}))
	loop.Resume()
	p.run(2 * time.Second)
	switch got := fmt.Sprint(values); {
	case err != nil || got == "[first new]":
		return err
	case got == "[first new old]":
		return errOvertaken
	default:
		return fmt.Errorf("the servers have executed the writes %s", got)
	}
}

func TestThawedProxyExecutesNoWriteThatWasLeftBehind(t *testing.T) {
	explore(t, costlySeeds(100, 5000), func(seed uint64, trace io.Writer) error { return leaveAFrozenProxy(seed, trace, false) })
}

func TestAProxyWithoutTenuresIsCaught(t *testing.T) {
	_, err := firstFailure(10, func(seed uint64, trace io.Writer) error { return leaveAFrozenProxy(seed, trace, true) })
	if !errors.Is(err, errOvertaken) {
		t.Errorf("got %v, want: %v", err, errOvertaken)
	}
}

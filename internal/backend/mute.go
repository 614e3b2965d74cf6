package backend

import (
	"sync"
	"time"
)

// An awaited replica is *mute* for a loop if its echoes do not arrive there. The pool then drops it, even if it answers the controller.

// muteAfter is how long a link may lack its subscription, or a reply its echo.
const muteAfter = time.Second

// muteReplicas counts the loops for which each replica is mute.
type muteReplicas struct {
	mu    sync.Mutex
	loops map[string]int // by address
}

// IsMute reports whether the echoes of the awaited replica at an address have not reached some loop for a while. The primary may be the
// cause.
func (f *Facts) IsMute(address string) bool {
	f.mute.mu.Lock()
	defer f.mute.mu.Unlock()
	return f.mute.loops[address] > 0
}

func (m *muteReplicas) add(address string, loops int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.loops == nil {
		m.loops = map[string]int{}
	}
	if m.loops[address] += loops; m.loops[address] == 0 {
		delete(m.loops, address)
	}
}

func (l *echoLink) setMute(mute bool) {
	if l.mute == mute {
		return
	}
	l.mute = mute
	if mute {
		l.g.s.opt.Facts.mute.add(l.replica.Address, 1)
	} else {
		l.g.s.opt.Facts.mute.add(l.replica.Address, -1)
	}
}

// awaitSubscription makes the link mute unless it subscribes soon. So a proxy without clients notices it, too.
func (l *echoLink) awaitSubscription() {
	if l.muteTimer == nil && !l.server.closed {
		l.muteTimer = l.server.loop.After(muteAfter, func() { l.setMute(true) })
	}
}

func (l *echoLink) stopMuteTimer() {
	if l.muteTimer != nil {
		l.muteTimer.Stop()
		l.muteTimer = nil
	}
}

// forgetLateEchoes is called when no reply waits for an echo any more.
func (g *gate) forgetLateEchoes() {
	for _, l := range g.links {
		if l.subscribed {
			l.setMute(false)
		}
	}
}

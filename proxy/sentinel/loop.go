// Package sentinel answers the clients of a listener with `mode: sentinel`, as Redis Sentinel does. It tells them which proxy to use, and
// serves no keys. See DESIGN.md.
//
// A Loop and its clients are state machines that belong to one event loop.
package sentinel

import (
	"sync/atomic"

	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/login"
)

// Loop has the Sentinel clients of one event loop.
type Loop struct {
	events    ioloop.Loop
	logins    *login.Loop
	answers   *local.Answers
	directory *Directory
	view      *View // the latest one whose events are published

	clients map[*Client]struct{}
	drained func() // see Drain
	stopped bool

	connections atomic.Int64
}

// NewLoop returns the Loop for an event loop, whose limits for logins it shares. Of answers, it uses what describes the process.
func NewLoop(events ioloop.Loop, logins *login.Loop, answers *local.Answers, directory *Directory) *Loop {
	return &Loop{events: events, logins: logins, answers: answers, directory: directory, view: directory.View(), clients: map[*Client]struct{}{}}
}

// Connections returns how many of the event loop's clients are this Loop's, including those that are being opened or refused. Any
// goroutine may call it.
func (l *Loop) Connections() int { return int(l.connections.Load()) }

// Refresh adopts the directory's current View, tells subscribers which proxies they must leave, and resumes the clients that wait for it.
func (l *Loop) Refresh() {
	earlier := l.view
	if l.view = l.directory.View(); l.view == earlier {
		return
	}
	for c := range l.clients {
		for i := range l.view.Masters {
			if was := earlier.find(l.view.Masters[i].Name); was != nil {
				c.announceSwitches(was, &l.view.Masters[i])
			}
		}
		if c.awaitsView {
			c.awaitsView = false
			c.conn.Resume()
		}
	}
}

// Reconfigure applies the current settings of the listeners to their clients.
func (l *Loop) Reconfigure() {
	l.Refresh()
	for c := range l.clients {
		c.reconfigure()
	}
}

// CountOutdated adds the clients to a census.
func (l *Loop) CountOutdated(census login.Census) {
	for c := range l.clients {
		if !c.ended {
			census.Count(c)
		}
	}
}

// Drain publishes the pending events, and then disconnects all clients. It calls done once they are gone.
func (l *Loop) Drain(done func()) {
	l.Refresh()
	l.stopped = true
	l.drained = done
	for c := range l.clients {
		c.End()
	}
	l.reportDrained()
}

func (l *Loop) reportDrained() {
	if done := l.drained; done != nil && len(l.clients) == 0 {
		l.drained = nil
		done()
	}
}

package lock

import (
	"ringmain/internal/consensus/voting"
	"time"
)

// faultKinds are the faults of a simulation. Each function injects one for a server or a proxy, given by their indices. It
// returns false if the fault is not possible now.
var faultKinds = []struct {
	name   string
	inject func(c *chaos, server, proxy int) bool
}{
	{"restart", (*chaos).restartServer},
	{"flush", (*chaos).flushServer},
	{"server stands still", (*chaos).pauseServer},
	{"cut", (*chaos).cutLink},
	{"proxy stands still", (*chaos).pauseProxy},
	{"proxy dies", (*chaos).replaceProxy},
	{"server's clock is set", (*chaos).setServerClock},
	{"proxy's clock is set", (*chaos).setProxyClock},
	{"slow", (*chaos).delayMessages},
	{"stuck", (*chaos).hangConnections},
	{"dump", (*chaos).saveDump},
}

// fault injects one random fault, if it is possible now.
func (c *chaos) fault() {
	server, proxy := c.random.IntN(len(c.servers)), c.random.IntN(len(c.proxies))
	kind := faultKinds[c.random.IntN(len(faultKinds))]
	if kind.inject(c, server, proxy) {
		c.faults[kind.name]++
		c.log("FAULT %s, server %d, proxy %d", kind.name, server, proxy)
	}
}

// short returns a random duration of at most longest. Most are much shorter.
func (c *chaos) short(longest time.Duration) time.Duration {
	return time.Duration(float64(longest) * c.random.Float64() * c.random.Float64())
}

// saveDump stores the server's keys. After a later restart, the server may have this old state again.
func (c *chaos) saveDump(server, _ int) bool {
	c.dumps[server] = c.servers[server].dump()
	return true
}

func (c *chaos) restartServer(server, _ int) bool {
	s := c.servers[server]
	if c.persistence == voting.FsyncAlways {
		c.restart(s, s.dump(), c.proxies)
		return true
	}
	if !c.mayLose(server) {
		return false
	}
	c.lossy[server] = c.now + recovery
	c.restart(s, []map[string]entry{nil, c.dumps[server]}[c.random.IntN(2)], c.proxies)
	return true
}

func (c *chaos) flushServer(server, _ int) bool {
	if !c.mayLose(server) {
		return false
	}
	s := c.servers[server]
	c.lossy[server] = c.now + recovery
	c.dumps[server] = nil
	s.keys = map[string]entry{}
	if c.persistence == voting.FsyncAlways {
		c.after(time.Duration(c.random.Int64N(int64(time.Second))), func() { c.repair(s) })
	}
	return true
}

func (c *chaos) pauseServer(server, _ int) bool {
	s := c.servers[server]
	if s.paused {
		return false
	}
	s.pause()
	c.after(c.short(3*time.Second), func() {
		if s.paused {
			s.resume()
		}
	})
	return true
}

// cutLink separates a proxy from a server for a while. Sometimes the proxy notices it at once.
func (c *chaos) cutLink(server, proxy int) bool {
	w := c.proxies[proxy].wires[server]
	w.cut = true
	if c.random.IntN(2) == 0 {
		w.lose(w.connection)
	}
	c.after(c.short(3*time.Second), func() {
		w.cut = false
		w.lose(w.connection)
	})
	return true
}

func (c *chaos) pauseProxy(_, proxy int) bool {
	c.suspend(c.proxies[proxy], c.short(2*time.Second))
	return true
}

// replaceProxy lets a proxy crash, and starts a new one in its place.
func (c *chaos) replaceProxy(_, proxy int) bool {
	for i := range c.servers {
		if c.stepped[i] > c.now {
			return false // a new proxy could not notice that this server's clock was set
		}
	}
	c.proxies[proxy].crash()
	c.launch(proxy)
	return true
}

func (c *chaos) setServerClock(server, _ int) bool {
	if !c.mayLose(server) {
		return false
	}
	for _, p := range c.proxies {
		if !p.wires[server].sawClock {
			return false // a proxy that has not seen the old time could not notice the change
		}
	}
	by := 300*time.Millisecond + c.short(10*time.Second)
	if c.random.IntN(3) == 0 {
		by = -by
	}
	c.stepped[server] = c.now + recovery + max(by, -by)
	c.servers[server].step(by)
	return true
}

func (c *chaos) setProxyClock(_, proxy int) bool {
	p := c.proxies[proxy]
	if p.paused { // suspend may still change the monotonic clock
		return false
	}
	forward, back := c.short(5*time.Second), c.short(5*time.Second)
	p.step(forward - back)
	return true
}

// delayMessages changes the share of messages that are slow, often to none.
func (c *chaos) delayMessages(_, _ int) bool {
	c.spike = []float64{0, 0, 0.02, 0.3}[c.random.IntN(4)]
	return true
}

// hangConnections changes how often connections hang, often to never.
func (c *chaos) hangConnections(_, _ int) bool {
	share := []float64{0, 0, 0.01, 0.05}[c.random.IntN(4)]
	c.hangs = func() bool { return c.random.Float64() < share }
	return true
}

package scripts

import (
	"bytes"
	"maps"
	"sync"
	"sync/atomic"

	"ringmain/proxy/locate"
)

// Site is a node on which a script or function has used undeclared keys with another hash tag, or has run unchecked. The script finds
// such keys only there, even if they belong to other nodes.
type Site struct{ Pool, Node string }

// Sites collects sites until Take is called. The zero value is ready. Any goroutine may use it. Only a new site takes a lock.
type Sites struct {
	mu   sync.Mutex                    // for changes of seen
	seen atomic.Pointer[map[Site]bool] // the map is immutable
}

// Take returns the sites since the previous call.
func (s *Sites) Take() map[Site]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.load()
	s.seen.Store(nil)
	return taken
}

func (s *Sites) load() map[Site]bool {
	if m := s.seen.Load(); m != nil {
		return *m
	}
	return nil
}

// lacks reports whether add would change anything. It ignores the zero Site.
func (s *Sites) lacks(site Site) bool { return site != Site{} && !s.load()[site] }

func (s *Sites) add(site Site) {
	if !s.lacks(site) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	next := map[Site]bool{site: true}
	maps.Copy(next, s.load())
	s.seen.Store(&next)
}

// siteOf returns where a call with these keys runs, or the zero Site if it has none. With several servers, such a script gets no keys.
func (c Checker) siteOf(keys *locate.Keys) Site {
	if !keys.Found {
		return Site{}
	}
	server := &c.Snapshot.Servers[keys.Place.Server]
	return Site{server.Pool, server.Name}
}

// watchUnguarded notes the site of a call without a guard. If the script is nil, it waits for the reply, because libraries try a digest
// before they send the text.
func (c Checker) watchUnguarded(plan *Plan, script *Script, keys *locate.Keys) {
	sites, site := &c.Counter.List.Sites, c.siteOf(keys)
	switch {
	case script != nil:
		sites.add(site)
	case sites.lacks(site):
		plan.Edit = func(reply []byte) []byte {
			if !bytes.HasPrefix(reply, NoScript) {
				sites.add(site)
			}
			return reply
		}
	}
}

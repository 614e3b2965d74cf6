package follow

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"
)

// The model has several proxies that share servers. They change between a few placements, forwards and backwards, at
// different times. Some are left behind, and some are restarted. Whenever a proxy follows others, the test checks which
// values its clients see then.

const (
	modelServers = 4
	modelKeys    = 8
)

// modelValue is a value of a key. A higher version was written later.
type modelValue struct {
	version int
	written time.Time
	writer  *modelProxy
	used    map[string]time.Time // the field used of the writer at this time
}

// modelProxy is a proxy process.
type modelProxy struct {
	name  string
	badge Badge
	used  map[string]time.Time // when it last began to use each placement
	ended bool
}

// model is the state of all servers and proxies.
type model struct {
	rand    *rand.Rand
	now     time.Time
	file    string // the placement in the configuration file
	stored  [modelServers][modelKeys]modelValue
	proxies []*modelProxy
	version int
	started int
	follows int // how often a proxy has followed others
	// follow decides whether a proxy follows others.
	follow func(own Badge, next string, now time.Time, servers []Server) (Badge, error)
}

// modelPlace returns the server of a key. With placement A, keys are on servers 0 and 1, with B on 1 and 2, and so on.
func modelPlace(placement string, key int) int {
	first := int(placement[0] - 'A')
	return (first + key>>first&1) % modelServers
}

// uses reports whether a placement has keys on a server.
func uses(placement string, server int) bool {
	first := int(placement[0] - 'A')
	return server == first%modelServers || server == (first+1)%modelServers
}

func (m *model) start(placement string) *modelProxy {
	m.started++
	p := &modelProxy{name: fmt.Sprint("p", m.started), used: map[string]time.Time{placement: m.now}}
	p.badge = Start(placement, m.now, m.servers(p, placement, placement))
	return p
}

// servers returns the servers of two placements, with the badges of all proxies except p.
func (m *model) servers(p *modelProxy, before, next string) (list []Server) {
	for i := range modelServers {
		if !uses(before, i) && !uses(next, i) {
			continue
		}
		s := Server{Name: fmt.Sprint(i), Next: uses(next, i), Badges: map[string]Badge{}}
		for _, other := range m.proxies {
			if other != p && uses(other.badge.Placement, i) {
				s.Badges[other.name] = other.badge
			}
		}
		list = append(list, s)
	}
	return list
}

func (m *model) write(p *modelProxy) {
	m.version++
	key := m.rand.IntN(modelKeys)
	m.stored[modelPlace(p.badge.Placement, key)][key] = modelValue{m.version, m.now, p, maps.Clone(p.used)}
}

// reload makes a proxy use the file, if it may. It returns an error if clients then see values that they must not see.
func (m *model) reload(p *modelProxy) error {
	before := p.badge.Placement
	if before == m.file {
		return nil
	}
	servers := m.servers(p, before, m.file)
	b, err := m.follow(p.badge, m.file, m.now, servers)
	switch {
	case err == nil:
		m.follows++
		if err := m.check(p, b); err != nil {
			return err
		}
	case !m.search(before, m.rand.IntN(2) == 0):
		return nil
	default:
		b = p.badge.Change(m.file, m.now, servers)
	}
	p.badge = b
	p.used[m.file] = m.now
	return nil
}

// search looks for old copies. It reports whether there are none. If remove is set, it deletes them.
func (m *model) search(before string, remove bool) bool {
	for key := range modelKeys {
		if here := modelPlace(m.file, key); here != modelPlace(before, key) && m.stored[here][key].version > 0 {
			if !remove {
				return false
			}
			m.stored[here][key] = modelValue{}
		}
	}
	return true
}

// check is called before a proxy follows others. Its clients may see an older value of a key than before only if the newer
// one was written after the first proxy had changed, at most MaxAge ago, through a proxy that had not used the new
// placement since then.
func (m *model) check(p *modelProxy, b Badge) error {
	first := time.UnixMilli(b.left(p.badge.Placement))
	for key := range modelKeys {
		was, is := m.stored[modelPlace(p.badge.Placement, key)][key], m.stored[modelPlace(b.Placement, key)][key]
		if is.version == 0 || is.version >= was.version {
			continue
		}
		switch {
		case was.written.Before(first):
			return fmt.Errorf("%s goes from %v to %v: key %d had version %d, which was written before the others changed, and now has version %d", p.name, p.badge, b, key, was.version, is.version)
		case m.now.Sub(was.written) > MaxAge:
			return fmt.Errorf("%s goes from %v to %v: key %d has an older value than %v ago", p.name, p.badge, b, key, m.now.Sub(was.written))
		case !was.writer.ended && !was.used[b.Placement].Before(first):
			return fmt.Errorf("%s goes from %v to %v: key %d was written through %s, which had already used the new placement", p.name, p.badge, b, key, was.writer.name)
		}
	}
	return nil
}

// run simulates some hours.
func (m *model) run() error {
	m.now, m.file = at(0), "A"
	for range 2 + m.rand.IntN(4) {
		m.proxies = append(m.proxies, m.start("A"))
	}
	pauses := []time.Duration{time.Millisecond, time.Second, time.Minute, 4 * time.Minute}
	for range 300 {
		m.now = m.now.Add(time.Millisecond + time.Duration(m.rand.Int64N(int64(pauses[m.rand.IntN(len(pauses))]))))
		i := m.rand.IntN(len(m.proxies))
		switch p := m.proxies[i]; m.rand.IntN(20) {
		case 0, 1:
			m.file = string(rune('A' + m.rand.IntN(3)))
		case 2:
			p.ended = true
			placement := p.badge.Placement
			if m.rand.IntN(2) == 0 {
				placement = m.file
			}
			m.proxies[i] = m.start(placement)
		case 3, 4, 5, 6, 7, 8:
			if err := m.reload(p); err != nil {
				return err
			}
		default:
			m.write(p)
		}
	}
	return nil
}

// explore runs the model with many seeds. It returns the first error, and how often proxies have followed others.
func explore(follow func(Badge, string, time.Time, []Server) (Badge, error)) (follows int, err error) {
	for seed := range uint64(1000) {
		m := &model{rand: rand.New(rand.NewPCG(seed, 0)), follow: follow}
		if err := m.run(); err != nil {
			return follows, fmt.Errorf("seed %d: %w", seed, err)
		}
		follows += m.follows
	}
	return follows, nil
}

func TestFollowingShowsNoOldValues(t *testing.T) {
	follows, err := explore(Badge.Follow)
	if err != nil {
		t.Error(err)
	}
	t.Log("proxies have followed others", follows, "times")
	if follows < 1000 {
		t.Errorf("proxies have followed others only %d times", follows)
	}
}

// Without any of the rules in the package comment, the model finds an old value.
func TestModelFindsOldValuesIfARuleIsMissing(t *testing.T) {
	for name, change := range map[string]func(own *Badge, next string, now time.Time, servers []Server){
		"Badge.From": func(own *Badge, next string, _ time.Time, servers []Server) {
			for _, s := range servers {
				for proxy, b := range s.Badges {
					if b.Placement == next && len(b.From) == 0 {
						b.From = []Step{{own.Placement, b.Since}}
						s.Badges[proxy] = b
					}
				}
			}
		},
		"the third placement": func(own *Badge, next string, _ time.Time, servers []Server) {
			for _, s := range servers {
				for proxy, b := range s.Badges {
					if b.Placement == next && len(b.From) > 0 {
						b.From = []Step{{own.Placement, b.Since}}
						s.Badges[proxy] = b
					}
				}
			}
		},
		"the newest badge": func(_ *Badge, next string, _ time.Time, servers []Server) {
			for _, s := range servers {
				maps.DeleteFunc(s.Badges, func(_ string, b Badge) bool { return b.Placement != next })
			}
		},
		"the own badge": func(own *Badge, _ string, _ time.Time, _ []Server) { own.Since = 0 },
	} {
		_, err := explore(func(own Badge, next string, now time.Time, servers []Server) (Badge, error) {
			change(&own, next, now, servers)
			return own.Follow(next, now, servers)
		})
		if err == nil {
			t.Errorf("without the rule about %s, the model finds no old value", name)
		}
	}
}

package discovery

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// ClusterSettings are the parameters of NewCluster.
type ClusterSettings struct {
	World World
	// Seeds are the addresses in the configuration, as host:port. Ringmain asks these nodes until it knows all nodes of
	// the cluster, and again if none of the known nodes answers.
	Seeds []string
	// Ask asks the node at the given address which nodes own which hash slots. Any goroutine may call it.
	Ask func(ctx context.Context, address string) (*ClusterMap, error)
	// Keep closes the connections that Ask has opened, except those to the given nodes. It may be nil, and is never called
	// during Ask.
	Keep func(addresses []string)
	// Interval is the time between two questions to the nodes. After a call of Soon, Ringmain asks them earlier.
	Interval time.Duration
	Log      *slog.Logger
}

// World is the part of pace.World that a Cluster needs.
type World interface {
	rand.Source
	Now() time.Time
	Clock() time.Duration
	Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool
	Go(f func()) <-chan struct{}
}

// Cluster keeps track of the nodes of a Redis Cluster and their hash slots.
type Cluster struct {
	// Changed is called when the cluster's map has changed. The goroutine of the method Run calls it, and does not ask
	// the nodes again until Changed has returned.
	Changed func(ctx context.Context, m *ClusterMap)

	settings ClusterSettings
	soon     chan struct{}
	older    int  // number of reports in a row with an older epoch than the current map has
	logged   bool // Ringmain has logged that no node answers, and no node has answered since

	mu      sync.Mutex
	current *ClusterMap // the latest map; nil before the first answer
	problem string      // why no node has answered
	// confirmed is the time when a node last reported this map.
	confirmed time.Time
}

const (
	// clusterSpacing is the minimum pause before Ringmain asks the nodes again.
	clusterSpacing = 100 * time.Millisecond
	// After a call of Soon, the nodes may need a while to agree on a change. So Ringmain asks them more often for a
	// while. The constant attentive is the length of this period, and clusterRetry is the pause between two questions
	// in it.
	attentive    = 15 * time.Second
	clusterRetry = 250 * time.Millisecond
	clusterAsked = 5 // number of nodes that Ringmain asks at the same time
	// If the nodes report an older epoch than the current map has, Ringmain ignores these reports at first. After
	// acceptOlderAt such reports in a row, it accepts the older epoch: somebody has probably set up the cluster again.
	acceptOlderAt = 20
)

// NewCluster returns a Cluster. It asks no nodes before Ask or Run is called.
func NewCluster(s ClusterSettings) *Cluster {
	if s.Keep == nil {
		s.Keep = func([]string) {}
	}
	return &Cluster{settings: s, soon: make(chan struct{}, 1), problem: "it has not been asked"}
}

// Soon makes Run ask the nodes soon. It does not block, and any goroutine may call it.
func (c *Cluster) Soon() {
	select {
	case c.soon <- struct{}{}:
	default:
	}
}

// Map returns the latest map, or nil if no node has answered yet. Any goroutine may call this method. The caller must
// not change the map.
func (c *Cluster) Map() *ClusterMap {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// Age returns the time since a node last confirmed the map. It returns 0 if there is no map yet. Any goroutine may call
// it.
func (c *Cluster) Age() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		return 0
	}
	return c.settings.World.Now().Sub(c.confirmed)
}

// Unknown returns the reason why a primary has no address, in the form "is not known: …". Any goroutine may call it.
func (c *Cluster) Unknown() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil {
		return "is not known: the cluster has lost the address of a primary with keys; see CLUSTER NODES"
	}
	return "is not known: no node of the cluster has answered (" + c.problem + ")"
}

// Run asks the nodes at regular intervals until ctx ends, and calls Changed when the map has changed. While it asks often,
// it keeps the connections.
func (c *Cluster) Run(ctx context.Context) error {
	defer c.settings.Keep(nil)
	w := c.settings.World
	var until time.Time
	for {
		wait, kept := c.settings.Interval, []string(nil)
		if w.Now().Before(until) {
			wait, kept = min(wait, clusterRetry), c.settings.Seeds
			if m := c.Map(); m != nil {
				kept = slices.Concat(kept, m.Nodes)
			}
		}
		c.settings.Keep(kept)
		if w.Wait(ctx, w.Clock()+wait, c.soon) {
			until = w.Now().Add(attentive)
		}
		if ctx.Err() != nil {
			return nil
		}
		if m := c.ask(ctx); m != nil && ctx.Err() == nil {
			c.Changed(ctx, m)
		}
		w.Wait(ctx, w.Clock()+clusterSpacing, nil)
	}
}

// Ask asks some nodes once. If the map has changed, Ask returns the new map, and otherwise nil. It must not be called
// while Run is running.
func (c *Cluster) Ask(ctx context.Context) *ClusterMap {
	defer c.settings.Keep(nil)
	return c.ask(ctx)
}

// ask is like Ask, but leaves the connections open.
func (c *Cluster) ask(ctx context.Context) *ClusterMap {
	asked := c.toAsk()
	answers, errs := c.askAll(ctx, asked)
	if ctx.Err() != nil {
		return nil
	}
	c.report(len(answers) > 0, errs)
	m := best(answers, c.Map())
	if m != nil && (m.unnamed || m.leftOut) {
		// It matters where hash slots are moving to, and only their owners know this.
		owners := slices.DeleteFunc(slices.Clone(m.Primaries), func(address string) bool {
			return slices.Contains(asked, address) || slices.Contains(m.failed, address) || address == NoAddress
		})
		more, _ := c.askAll(ctx, owners) // commands for all servers fail anyway if a primary does not answer
		m = withMoves(m, append(answers, more...))
	}
	return c.take(m)
}

// askAll asks nodes at the same time, and returns the maps of those that have answered.
func (c *Cluster) askAll(ctx context.Context, addresses []string) ([]*ClusterMap, []error) {
	answers, errs := make([]*ClusterMap, len(addresses)), make([]error, len(addresses))
	var asking []<-chan struct{}
	for i, address := range addresses {
		asking = append(asking, c.settings.World.Go(func() { answers[i], errs[i] = c.settings.Ask(ctx, address) }))
	}
	for _, ended := range asking {
		c.settings.World.Wait(context.Background(), math.MaxInt64, ended)
	}
	return slices.DeleteFunc(answers, func(m *ClusterMap) bool { return m == nil }), errs
}

// best returns the answer with the highest epoch, or nil if there is none. Nodes can differ within an epoch, for example
// because one has just joined and knows only a part of the cluster. Then the most complete answer wins, next the most
// frequent one, and next the one that changes nothing. current may be nil.
func best(answers []*ClusterMap, current *ClusterMap) *ClusterMap {
	if len(answers) == 0 {
		return nil
	}
	votes := func(m *ClusterMap, voters ...*ClusterMap) (n int) {
		for _, other := range voters {
			if other != nil && m.equals(other) {
				n++
			}
		}
		return n
	}
	return slices.MaxFunc(answers, func(a, b *ClusterMap) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), a.covered()-b.covered(), votes(a, answers...)-votes(b, answers...),
			len(a.Primaries)-len(b.Primaries), votes(a, current)-votes(b, current))
	})
}

// withMoves returns a copy of m that knows the moving hash slots of all answers.
func withMoves(m *ClusterMap, answers []*ClusterMap) *ClusterMap {
	moves := map[int]string{}
	for _, answer := range answers {
		maps.Copy(moves, answer.report.moves)
	}
	if complete, err := m.report.mapWith(moves); err == nil {
		return complete
	}
	return m
}

// take makes m the current map, unless it is nil or older. If this changes the nodes or the owners, it returns m, and
// otherwise nil.
func (c *Cluster) take(m *ClusterMap) *ClusterMap {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case m == nil:
		return nil
	case c.current != nil && m.equals(c.current):
		if m.Epoch >= c.current.Epoch {
			c.current = m // it may have other importers
		}
		c.older, c.confirmed = 0, c.settings.World.Now()
		return nil
	case c.current != nil && m.Epoch < c.current.Epoch && c.older < acceptOlderAt:
		c.older++
		return nil
	}
	c.current, c.older, c.confirmed = m, 0, c.settings.World.Now()
	return m
}

// toAsk returns the addresses of the nodes that Ringmain asks next: some random nodes that have not failed. If no node
// has answered the last questions, it adds the seeds.
func (c *Cluster) toAsk() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		return c.settings.Seeds
	}
	list := slices.DeleteFunc(slices.Clone(c.current.Nodes), func(address string) bool {
		return c.problem == "" && slices.Contains(c.current.failed, address)
	})
	rand.New(c.settings.World).Shuffle(len(list), func(i, k int) { list[i], list[k] = list[k], list[i] })
	list = list[:min(len(list), clusterAsked)]
	if c.problem != "" || len(list) == 0 {
		list = sorted(append(list, c.settings.Seeds...))
	}
	return list
}

// report stores the reason why no node has answered. It logs when the nodes stop answering, and when they answer again.
func (c *Cluster) report(answered bool, errs []error) {
	problem := ""
	if !answered {
		for _, err := range errs {
			if err != nil {
				problem = clip(err.Error())
			}
		}
	}
	c.mu.Lock()
	c.problem = problem
	c.mu.Unlock()
	switch {
	case !answered && !c.logged:
		c.settings.Log.Warn("no node of the cluster tells where the keys are", "cause", problem)
	case answered && c.logged:
		c.settings.Log.Info("the cluster tells again where the keys are")
	}
	c.logged = !answered
}

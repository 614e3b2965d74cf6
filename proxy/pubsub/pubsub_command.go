package pubsub

import (
	"bytes"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/locate"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

var (
	shardChannelsID = command.ByName([]byte("pubsub|shardchannels")).ID()
	numsubID        = command.ByName([]byte("pubsub|numsub")).ID()
	shardNumsubID   = command.ByName([]byte("pubsub|shardnumsub")).ID()
)

// Count executes the subcommands of PUBSUB that list or count subscriptions.
func Count(s Caller, cmd *command.Command, r *resp.Request, size int) (done bool) {
	pool, places := subscriptionPlaces(s, cmd)
	place := func(i int) router.Place { return places[i] }
	switch {
	case len(places) == 0:
		fanout.FailNoServers(s.Session, pool)
		return true
	case !s.AdmitsAll(len(places), place, size):
		return false
	case s.FailIfDown(len(places), place):
		return true
	case cmd.ID() == numsubID || cmd.ID() == shardNumsubID:
		countSubscribers(s, cmd, r.Args[2:], size)
		return true
	}
	m := fanout.NewParts(s.Session, s.OpenSlot(size), cmd, pool, len(places), place)
	m.Complete = func(how *fanout.Command) { s.loop.describeSubscriptions(how, pool.First) }
	m.Send(func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, r.Args...) })
	return true
}

// CountSteps is Count for a transaction at the only place of the pool. It does not keep args.
func CountSteps(s Caller, place router.Place, cmd *command.Command, args [][]byte) fanout.Steps {
	pool := s.Servers().Snapshot().AllPlaces(s.ListenerScope()).First
	if cmd.ID() != numsubID && cmd.ID() != shardNumsubID {
		how := &fanout.Command{Kind: fanout.KindOf(cmd)}
		s.loop.describeSubscriptions(how, pool)
		return fanout.MergedSteps(s.Session, place, how, resp.AppendCommand(nil, args...))
	}
	c := newCensus(kindCounted(cmd), session.CopyArgs(args)[2:])
	return fanout.Steps{Requests: c.requests(), Reply: func(replies [][]byte) []byte {
		if i := slices.IndexFunc(replies, resp.IsError); i >= 0 {
			return replies[i]
		}
		if !c.add(bytes.Join(replies, nil)) {
			return redcon.AppendError(nil, errNoCount)
		}
		return c.appendNumbers(redcon.AppendArray(nil, 2*len(c.names)), s.loop.counts, pool)
	}}
}

// kindCounted returns the subscriptions that PUBSUB NUMSUB or SHARDNUMSUB counts.
func kindCounted(cmd *command.Command) Kind {
	if cmd.ID() == shardNumsubID {
		return Shard
	}
	return Channel
}

// subscriptionPlaces returns the places that are asked for a PUBSUB command. Each server knows the subscriptions of all
// proxies, so those that are down are left out, unless all are down. In a Redis Cluster, only one node knows a shard
// channel, so none is left out.
func subscriptionPlaces(s Caller, cmd *command.Command) (pool router.PoolPlaces, places []router.Place) {
	pool = s.Servers().Snapshot().UsedPlaces(s.ListenerScope(), true)
	for i := range pool.Count {
		places = append(places, pool.Place(i))
	}
	up := slices.DeleteFunc(slices.Clone(places), func(p router.Place) bool { return s.ConnTo(p).Refusal() != nil })
	if len(up) == 0 || needsAllNodes(s, cmd, pool.First) {
		return pool, places
	}
	return pool, up
}

func needsAllNodes(s Caller, cmd *command.Command, pool int32) bool {
	return (cmd.ID() == shardNumsubID || cmd.ID() == shardChannelsID) && s.Servers().Snapshot().IsCluster(pool)
}

// describeSubscriptions tells the merge of a PUBSUB command which subscriptions are Ringmain's own. first is the index of
// the pool's first server.
func (l *Loop) describeSubscriptions(w *fanout.Command, first int32) {
	if w.Kind == fanout.Patterns {
		w.ClientPatterns, w.OwnPatterns = l.counts.Patterns(first)
		return
	}
	w.OwnsKey = func(_ int, channel []byte) bool { return !locate.IsReserved(channel) }
}

// subscriberCount is a pending PUBSUB NUMSUB or SHARDNUMSUB. It takes one census after another until all channels
// are counted. It implements backend.Receiver; the sequence number is the index in replies.
type subscriberCount struct {
	s     Caller
	cmd   *command.Command
	seq   uint64
	names [][]byte // those that are not in out yet
	out   []byte
	size  int // of the client's request, in bytes

	pool    int32
	census  *census
	replies [][]byte // by server
	pending int      // replies
	failure []byte   // the error for a server that has not answered
}

// countSubscribers executes PUBSUB NUMSUB and SHARDNUMSUB. It copies names.
func countSubscribers(s Caller, cmd *command.Command, names [][]byte, size int) {
	c := &subscriberCount{s: s, cmd: cmd, seq: s.OpenSlot(size), size: size, out: redcon.AppendArray(nil, 2*len(names))}
	for _, name := range names {
		c.names = append(c.names, bytes.Clone(name))
	}
	s.CountCopy(2 * size)
	if c.next(); c.pending > 0 {
		s.Suspend() // so that a client has only one census at a time
	}
}

// batch returns the channels of the current census.
func (c *subscriberCount) batch() [][]byte { return c.names[:min(len(c.names), censusSize)] }

// next sends the next census, or the reply.
func (c *subscriberCount) next() {
	s := c.s
	if len(c.names) == 0 || s.Gone() {
		c.finish(c.out)
		return
	}
	pool, places := subscriptionPlaces(s, c.cmd)
	c.pool, c.census, c.failure = pool.First, newCensus(kindCounted(c.cmd), c.batch()), nil
	requests := c.census.requests()
	c.replies, c.pending = make([][]byte, len(places)), 1+len(places)*len(requests)
	for i, p := range places {
		for _, request := range requests {
			s.ConnTo(p).Send(c, uint64(i), request, false, false)
		}
	}
	c.answered()
}

// Reply implements backend.Receiver.
func (c *subscriberCount) Reply(server uint64, b []byte, last bool) {
	// The replies repeat the requests, with a number for each name. Longer ones are cut, and thus invalid.
	const tallyBytes = 2 << 10
	if reply := &c.replies[server]; len(*reply) <= 2*c.size+censusSize*tallyBytes {
		*reply = append(*reply, b...)
	}
	if last {
		c.answered()
	}
}

// Failed implements backend.Receiver.
func (c *subscriberCount) Failed(server uint64, f *backend.Failure) {
	c.replies[server], c.failure = nil, f.AppendReply(nil)
	c.answered()
}

const errNoCount = "ERR no server of the pool has sent a valid number of subscribers: send the command to a server to see its reply"

// answered completes the census after the last reply. Servers without a usable reply count as down.
func (c *subscriberCount) answered() {
	if c.pending--; c.pending > 0 {
		return
	}
	counted := 0
	for _, reply := range c.replies {
		if text, ok := resp.ErrorText(reply); ok {
			c.finish(redcon.AppendError(nil, string(text)))
			return
		}
		if c.census.add(reply) {
			counted++
		}
	}
	if counted == 0 || counted < len(c.replies) && needsAllNodes(c.s, c.cmd, c.pool) {
		if c.failure == nil {
			c.failure = redcon.AppendError(nil, errNoCount)
		}
		c.finish(c.failure)
		return
	}
	c.out = c.census.appendNumbers(c.out, c.s.loop.counts, c.pool)
	c.names = c.names[len(c.batch()):]
	c.next()
}

func (c *subscriberCount) finish(reply []byte) {
	c.s.CountCopy(-2 * c.size)
	c.s.Reply(c.seq, reply, true)
}

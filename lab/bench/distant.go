package main

import (
	"context"
	"fmt"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis9 "github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
)

// distance is a set-up whose proxies reach the quorum through relays that delay all data.
type distance struct {
	name      string
	roundTrip time.Duration
	proxies   int
	load      func(*distantFleet) *loadCase
}

// Names of the loads on distant servers.
const (
	farQuorum    = "20 ms away"
	manySidecars = "20 sidecars, 4 ms away"
)

var distances = []distance{
	{farQuorum, 20 * time.Millisecond, 3, (*distantFleet).farCase},
	{manySidecars, 4 * time.Millisecond, 20, (*distantFleet).crowdCase},
}

// Names of the sides on distant servers. pingSide measures one round trip, the unit of the others.
const (
	pingSide     = "PING"
	oneProxySide = "INCR, one proxy"
	inTurnsSide  = "INCR, proxies in turns"
	crowdSide    = "INCR, one key"
)

// distantFleet runs a distance. Its servers keep their files in memory, so that only the network counts.
type distantFleet struct {
	distance
	processes
	members, sidecars []*redistest.Server
	relays            []*redistest.Relay
	clients           []*goredis9.Client
}

// start starts the servers, relays and proxies. The caller must call close, even after an error.
func (f *distantFleet) start(ctx context.Context, o options, binary string) error {
	o.data = memoryFolder
	var addresses []string
	for range servers {
		m, err := f.redis(o, durable...)
		if err != nil {
			return err
		}
		r, err := delayingRelay(m.Addr(), f.roundTrip/2)
		if err != nil {
			return err
		}
		f.members, f.relays, addresses = append(f.members, m), append(f.relays, r), append(addresses, r.Addr())
	}
	p, err := f.quorumProgram(ctx, o, binary, addresses)
	if err != nil {
		return err
	}
	for range f.proxies {
		s, err := f.launch(p, o)
		if err != nil {
			return err
		}
		f.sidecars = append(f.sidecars, s)
	}
	return nil
}

func (f *distantFleet) close() {
	for _, c := range f.clients {
		_ = c.Close()
	}
	f.processes.close()
	closeRelays(f.relays)
}

// delayingRelay returns a relay that delays each direction by oneWay.
func delayingRelay(target string, oneWay time.Duration) (*redistest.Relay, error) {
	r, err := redistest.NewRelay(target)
	if err != nil {
		return nil, err
	}
	r.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter { // runs before a new link delivers anything
		l.Delay(redistest.ToServer, oneWay)
		l.Delay(redistest.ToClient, oneWay)
		return func(message []byte) []byte { return message }
	})
	return r, nil
}

// dial returns a client with this many connections, which close closes.
func (f *distantFleet) dial(addr string, connections int) *goredis9.Client {
	c := lockClient(addr, connections)
	f.clients = append(f.clients, c)
	return c
}

// dialSidecars returns a client for each proxy.
func (f *distantFleet) dialSidecars(connections int) (clients []*goredis9.Client) {
	for _, s := range f.sidecars {
		clients = append(clients, f.dial(s.Addr(), connections))
	}
	return clients
}

// oneClient returns a side that calls operate again and again, with the number of the call.
func (f *distantFleet) oneClient(name string, proxies []*redistest.Server, operate func(ctx context.Context, n int) error) side {
	return side{name: name, proxies: proxies, servers: f.members, run: func(ctx context.Context, duration time.Duration) (sample, int, error) {
		return closedLoop(ctx, 1, duration/2, func(ctx context.Context, _, n int) error { return operate(ctx, n) }) // these times vary little
	}}
}

func (f *distantFleet) ping() side {
	c := f.dial(f.relays[0].Addr(), 1)
	return f.oneClient(pingSide, nil, func(ctx context.Context, _ int) error { return c.Ping(ctx).Err() })
}

// inTurns returns a side that increments one counter through each of the clients in turn, and checks that no number is left out.
func (f *distantFleet) inTurns(name string, clients []*goredis9.Client) side {
	var last int64
	return f.oneClient(name, f.sidecars[:len(clients)], func(ctx context.Context, _ int) error {
		n, err := clients[last%int64(len(clients))].Incr(ctx, counterPrefix+name).Result()
		if err != nil {
			return err
		}
		want := last + 1
		if last = n; n != want {
			return fmt.Errorf("INCR returned %d instead of %d", n, want)
		}
		return nil
	})
}

// farCase measures single commands, of which no two overlap.
func (f *distantFleet) farCase() *loadCase {
	ours := f.dialSidecars(1)
	var pools []redis.Pool
	for _, r := range f.relays {
		pools = append(pools, goredis.NewPool(f.dial(r.Addr(), 1)))
	}
	theirs := redsync.New(pools...)
	return &loadCase{name: f.name, clients: 1, pipeline: 1, sides: []side{
		f.ping(),
		f.inTurns(oneProxySide, ours[:1]),
		f.inTurns(inTurnsSide, ours),
		f.oneClient(locksSide, f.sidecars[:1], func(ctx context.Context, n int) error { return lockAndRelease(ctx, ours[0], lockName(0, n)) }),
		f.oneClient(redsyncSide, nil, func(ctx context.Context, n int) error { return redsyncLockAndRelease(ctx, theirs, lockName(0, n)) }),
	}}
}

// crowdCase measures one counter that all proxies use at once.
func (f *distantFleet) crowdCase() *loadCase {
	l := &crowdLoad{seen: map[int64]bool{}}
	for _, c := range f.dialSidecars(crowdConnections) {
		l.sidecars = append(l.sidecars, func(ctx context.Context) (int64, error) { return c.Incr(ctx, counterPrefix+"crowd").Result() })
	}
	return &loadCase{name: f.name, clients: f.proxies, pipeline: 1, sides: []side{
		f.ping(),
		{name: crowdSide, proxies: f.sidecars, servers: f.members, run: l.run},
	}}
}

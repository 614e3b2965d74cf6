package pools

import (
	"context"
	"net"

	"ringmain/health"
	"ringmain/internal/hostname"
	"ringmain/internal/pools/direct"
	"ringmain/proxy/near"
)

// World is all that pools use besides their event loops and their store. A simulation replaces it, and so runs the start, reloads,
// moves and ringmain clean in an order that depends only on its seed. For this, the rules of pace.World hold in all code that
// they reach, and a loop over a map must be sorted if it talks to servers. DNS, Sentinel and embedded servers are always real.
type World interface {
	direct.World
	// NearStore is that of pipeline.World.
	NearStore(size int) near.Store
	// NewMonitor returns the Monitor for the health checks of a pool.
	NewMonitor(c Checked) Monitor
	// NewProber is like health.NewProber. It returns nil if the monitors of this world never call Checked.Probe.
	NewProber(t health.Target) *health.Prober
	// AddressToward returns the address that this machine has in the network of a TCP address, or "".
	AddressToward(ctx context.Context, address string) string
}

// Monitor has the methods of health.Monitor.
type Monitor interface {
	Run(ctx context.Context) error
	Suspect(slot int, refused bool)
	Trust(slot int)
	Distrust(slot int)
	Configure(ctx context.Context, s health.Settings)
	Replace(ctx context.Context, slot int, reason string, apply func(health.Verdict))
	ReplaceUnproven(ctx context.Context, slot int, reason string, apply func(health.Verdict))
	Retire(ctx context.Context, slot int)
}

// Checked is a pool as its Monitor sees it. The last three fields are those of health.Monitor.
type Checked struct {
	Detector *health.Detector
	Slots    int
	// Address returns the address of the server in a slot, or "".
	Address func(slot int) string
	Probe   func(ctx context.Context, slot int) health.Outcome
	Slow    func(slot int) bool
	Changed func(health.Change)
}

// Monitor returns a health.Monitor for the pool.
func (c Checked) Monitor(w health.World) Monitor {
	m := health.NewMonitor(w, c.Detector, c.Slots)
	m.Probe, m.Slow, m.Changed = c.Probe, c.Slow, c.Changed
	return m
}

// Real is the real World.
type Real struct{ direct.Real }

// NearStore implements World.
func (Real) NearStore(size int) near.Store { return near.NewStore(size) }

// NewMonitor implements World.
func (r Real) NewMonitor(c Checked) Monitor { return c.Monitor(r) }

// NewProber implements World.
func (r Real) NewProber(t health.Target) *health.Prober { return health.NewProber(r, t) }

// AddressToward implements World.
func (Real) AddressToward(ctx context.Context, address string) string {
	if ips, _ := hostname.System.Known(address); len(ips) > 0 { // a new coordinator must not wait for the resolver
		_, port, _ := net.SplitHostPort(address)
		address = net.JoinHostPort(ips[0].String(), port)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "udp", address) // opens a UDP socket, but sends nothing
	if err != nil {
		return ""
	}
	own, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	_ = conn.Close()
	return own
}

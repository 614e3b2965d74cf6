package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"
)

// MaxAddresses is the maximum number of servers that a pool can find with DNS, for all its host names
// together. It is also the maximum number of primaries in a Redis Cluster.
const MaxAddresses = 256

// Resolver looks up host names, like *net.Resolver. Any goroutine may call it.
type Resolver interface {
	// LookupNetIP returns the addresses of a host: the IPv4 addresses if network is "ip4", and the IPv6
	// addresses if it is "ip6".
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// NameSettings are the parameters of NewNames.
type NameSettings struct {
	// Names has the host names to look up, each as host:port.
	Names    []string
	Resolver Resolver
	// Identify returns the run id of the server at an address, or "". It is only called if there are addresses of both families. It
	// can be nil.
	Identify func(ctx context.Context, address string) string
	// Interval is the time between two look-ups. After a call of Soon, Ringmain looks up the names earlier.
	// Timeout is the maximum duration of a look-up.
	Interval, Timeout time.Duration
	Log               *slog.Logger
}

// nameSpacing is the minimum time between two look-ups.
const nameSpacing = time.Second

// Names looks up the host names of a pool's servers at regular intervals.
type Names struct {
	// Changed is called with all current addresses, sorted, when they have changed. The goroutine of Run calls
	// Changed, and does not look up any names until Changed has returned.
	Changed func(ctx context.Context, addresses []string)

	settings NameSettings
	soon     chan struct{}
	known    [][]netip.Addr // the addresses of each name
	logged   []string       // the problem with each name at the last look-up, "" if there was none
	twins    twins
	tooMany  bool // Ringmain has logged that the names have more than MaxAddresses addresses

	mu        sync.Mutex
	addresses []string // the addresses of all names together, sorted
	unknown   string   // the first problem of the last look-up, "" if there was none
}

// NewNames returns a Names. It looks up no names before Ask or Run is called.
func NewNames(s NameSettings) *Names {
	return &Names{
		settings: s, soon: make(chan struct{}, 1), known: make([][]netip.Addr, len(s.Names)),
		logged: make([]string, len(s.Names)), unknown: "it has not been looked up",
	}
}

// Ask looks up all names once. If ctx ends before all answers have arrived, the method Run begins with
// another look-up. Ask may only be called before Run.
func (n *Names) Ask(ctx context.Context) {
	if !n.ask(ctx) {
		n.Soon()
	}
}

// Addresses returns the known addresses, sorted. There are at most MaxAddresses. Any goroutine may call this
// method. The caller must not change the result.
func (n *Names) Addresses() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.addresses
}

// Unknown returns the reason why no address is known, in the form "has no known address: …". Any goroutine may call it.
func (n *Names) Unknown() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return "has no known address: " + n.unknown
}

// Fails reports whether the latest look-up has had a problem with a name, or has not ended. Any goroutine may call it.
func (n *Names) Fails() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.unknown != ""
}

// Soon makes Run look up the names soon. It does not block, and any goroutine may call it.
func (n *Names) Soon() {
	select {
	case n.soon <- struct{}{}:
	default:
	}
}

// Run looks up the names at regular intervals until ctx ends, and calls Changed when their addresses have
// changed.
func (n *Names) Run(ctx context.Context) error {
	for {
		select {
		case <-n.soon:
		case <-time.After(n.settings.Interval):
		case <-ctx.Done():
			return nil
		}
		if before := n.Addresses(); n.ask(ctx) && ctx.Err() == nil {
			if now := n.Addresses(); !slices.Equal(before, now) {
				n.Changed(ctx, now)
			}
		}
		pause(ctx, min(nameSpacing, n.settings.Interval))
	}
}

// ask looks up all names. It returns false if ctx has ended in the meantime.
func (n *Names) ask(ctx context.Context) bool {
	results := make([]found, len(n.settings.Names))
	var lookUps sync.WaitGroup
	for i, name := range n.settings.Names {
		lookUps.Go(func() { results[i] = n.lookUp(ctx, name) })
	}
	lookUps.Wait()
	if ctx.Err() != nil {
		return false
	}
	addressPorts, problem := n.updateAll(results)
	slices.SortFunc(addressPorts, netip.AddrPort.Compare)
	addresses, unused := limit(n.twins.without(ctx, slices.Compact(addressPorts), n.settings.Identify))
	if unused > 0 && !n.tooMany {
		n.settings.Log.Warn("names have too many addresses: some are not used", "used", MaxAddresses, "others", unused)
	}
	n.tooMany = unused > 0
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addresses, n.unknown = addresses, problem
	return true
}

// updateAll updates the known addresses of each name after a look-up. It returns the addresses of all names
// together. first is the first problem, or "" if all look-ups have worked.
func (n *Names) updateAll(results []found) (addresses []netip.AddrPort, first string) {
	for i, name := range n.settings.Names {
		var problem string
		n.known[i], problem = update(n.known[i], results[i])
		n.report(i, problem)
		if first == "" {
			first = problem
		}
		_, digits, _ := net.SplitHostPort(name)
		port, _ := strconv.ParseUint(digits, 10, 16)
		for _, a := range n.known[i] {
			addresses = append(addresses, netip.AddrPortFrom(a, uint16(port)))
		}
	}
	return addresses, first
}

// limit sorts the addresses and removes duplicates. It returns at most MaxAddresses addresses. unused is the
// number of addresses that it leaves out.
func limit(all []netip.AddrPort) (addresses []string, unused int) {
	slices.SortFunc(all, netip.AddrPort.Compare)
	all = slices.Compact(all)
	unused = max(0, len(all)-MaxAddresses)
	for _, a := range all[:len(all)-unused] {
		addresses = append(addresses, a.String())
	}
	return addresses, unused
}

// found is the result of the look-ups for one name. The first element is for IPv4, and the second one for
// IPv6.
type found [2]struct {
	addresses []netip.Addr
	err       error
}

var networks = [2]string{"ip4", "ip6"}

// lookUp looks up the addresses of a name. If the name is already an IP address, the result is this address.
func (n *Names) lookUp(ctx context.Context, name string) (f found) {
	host, _, _ := net.SplitHostPort(name)
	if a, err := netip.ParseAddr(host); err == nil {
		f[0].addresses = []netip.Addr{a.Unmap()}
		return f
	}
	ctx, cancel := context.WithTimeout(ctx, n.settings.Timeout)
	defer cancel()
	var both sync.WaitGroup
	for i, network := range networks {
		both.Go(func() { f[i].addresses, f[i].err = n.settings.Resolver.LookupNetIP(ctx, network, host) })
	}
	both.Wait()
	return f
}

// update returns the addresses that Ringmain uses for a name after a look-up. known has the previous
// addresses, and f is the result of the look-up. If the look-up has failed, problem is the reason, and
// otherwise "".
//
// There are separate look-ups for IPv4 and IPv6. If the look-up for IPv6 fails, for example, the known IPv6 addresses
// stay, so that no server is removed because of a lost response. If a name has no addresses any more, its known
// addresses stay, too, because the reason is probably a mistake in DNS.
func update(known []netip.Addr, f found) (current []netip.Addr, problem string) {
	none := 0 // number of look-ups (IPv4, IPv6) that have found no address
	for version, got := range f {
		switch {
		case got.err == nil && len(got.addresses) > 0:
			for _, a := range got.addresses {
				current = append(current, a.Unmap())
			}
		case got.err == nil || isNotFound(got.err):
			none++
		default:
			problem = clip(got.err.Error())
			otherVersion := func(a netip.Addr) bool { return a.Is4() != (version == 0) }
			current = append(current, slices.DeleteFunc(slices.Clone(known), otherVersion)...)
		}
	}
	if none == len(f) {
		problem = "the name has no address"
		if err := f[0].err; err != nil {
			problem = clip(err.Error())
		}
	}
	if len(current) == 0 {
		current = known
	}
	slices.SortFunc(current, netip.Addr.Compare)
	return slices.Compact(current), problem
}

// isNotFound reports whether a look-up has failed because the name does not exist, or has no address of this
// kind (IPv4 or IPv6). After all other errors, the name may still have an address.
func isNotFound(err error) bool {
	var failed *net.DNSError
	return errors.As(err, &failed) && failed.IsNotFound
}

// report logs when the look-ups of a name begin to fail, and when they work again.
func (n *Names) report(i int, problem string) {
	name := n.settings.Names[i]
	switch logged := n.logged[i]; {
	case (problem == "") == (logged == ""): // nothing new to log; the texts are not compared, because they can contain port numbers, which change each time
	case problem == "":
		n.settings.Log.Info("looking a name up works again", "name", name)
	default:
		n.settings.Log.Warn("looking a name up fails: its known addresses stay in use", "name", name, "cause", problem,
			"known", fmt.Sprint(n.known[i]))
	}
	n.logged[i] = problem
}

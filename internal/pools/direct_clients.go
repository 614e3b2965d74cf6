package pools

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/pools/coordination"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/state"
	"ringmain/internal/serverinfo"
)

// This file finds the applications that still use a server which is about to leave with its data. CLIENT LIST shows those that stay
// connected. The server's statistics show whether others connect for a moment, and MONITOR then tells them from health checks.

const (
	// watchTime is for how long a server must be without direct clients. Once one has connected for a moment, it is longWatchTime, so
	// that repeated searches do not fall between two of its visits.
	watchTime, longWatchTime = 3 * time.Second, 10 * time.Second
	// listenTime is the least time for which MONITOR must show no application.
	listenTime = 5 * time.Second
	// watchInterval is the pause between two looks.
	watchInterval = time.Second
)

// clientMemory has what earlier searches have found, by the address of the server.
type clientMemory struct {
	mu      sync.Mutex // never held while a server is asked
	servers map[string]seenClients
}

// seenClients is the clientMemory of one server.
type seenClients struct {
	connected []serverinfo.Client
	// hadVisits is set once a client has connected for a moment, until a search finds nobody.
	hadVisits bool
}

func (m *clientMemory) get(address string) seenClients {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.servers[address]
}

func (m *clientMemory) set(address string, seen seenClients) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.servers == nil {
		m.servers = map[string]seenClients{}
	}
	m.servers[address] = seen
}

// FindClients implements rerouting.Pool.
func (h host) FindClients(ctx context.Context, addresses []string, to state.Layout) (clause string, accepted bool) {
	if h.hasConsent(ctx, to) {
		return "", true
	}
	found := make([]string, len(addresses))
	direct.Each(h.all.world, addresses, func(i int) {
		w := clientWatch{access: h.access.Load(), address: addresses[i], seenClients: h.directClients.get(addresses[i])}
		err := w.access.Do(ctx, w.address, func(client *redis.Client) (err error) {
			found[i], err = w.run(ctx, client)
			return err
		})
		if err != nil {
			found[i] = fmt.Sprintf("the server at %s does not tell whether other clients use it (%.200v)", w.address, err)
		}
		w.hadVisits = w.hadVisits && found[i] != ""
		h.directClients.set(w.address, w.seenClients)
	})
	found = slices.DeleteFunc(found, func(text string) bool { return text == "" })
	if len(found) > 0 && h.hasConsent(ctx, to) { // it was given meanwhile
		return "", true
	}
	return strings.Join(found, ", and "), false
}

// clientWatch is one search on one server.
type clientWatch struct {
	access  *direct.Access
	address string
	seenClients
}

// run returns a clause about the first clients that it finds, or "" if there were none for some seconds.
func (w *clientWatch) run(ctx context.Context, client *redis.Client) (string, error) {
	world, length := w.access.World, watchTime
	if w.hadVisits {
		length = longWatchTime
	}
	var first int64
	for look, end := 0, world.Clock()+length; ; look++ {
		list, err := client.ClientList(ctx).Result()
		if err != nil {
			return "", fmt.Errorf("the account of Ringmain needs CLIENT LIST: %w", err)
		}
		if w.connected = coordination.DirectClientsIn(list, w.connected); len(w.connected) > 0 {
			return w.describe(describeClients(w.connected)), nil
		}
		info, err := client.Info(ctx, "all").Result()
		if err != nil {
			return "", err
		}
		visits := countVisits(serverinfo.Info(info), list)
		if look == 0 {
			first = visits
		}
		isOver := world.Clock() >= end
		if visits-first > 1 || visits > first && isOver { // a single one can be Ringmain's own, in its handshake
			return w.identifyVisitors(ctx, client, visits-first, max(end-world.Clock(), listenTime))
		}
		if isOver {
			return "", nil
		}
		if world.Wait(ctx, world.Clock()+watchInterval, nil); ctx.Err() != nil {
			return "", ctx.Err()
		}
	}
}

// countVisits returns a number that grows with each connection that has ended without a name. Ringmain names all of its own. It is 0
// if the server has no such statistics.
func countVisits(info serverinfo.Info, clientList string) int64 {
	all, named := info.Number("total_connections_received"), info.Calls("client|setname")
	if all == 0 || named == 0 {
		return 0
	}
	visits := all - named
	for c := range serverinfo.Clients(clientList) {
		if c.Name == "" {
			visits--
		}
	}
	return visits
}

// identifyVisitors is run for a server that has had some short connections. It listens for at most a time.
func (w *clientWatch) identifyVisitors(ctx context.Context, client *redis.Client, visits int64, limit time.Duration) (string, error) {
	address, err := overhear(ctx, w.access, w.address, client, limit)
	switch {
	case err == nil && address == "":
		return "", nil
	case err == nil:
		w.hadVisits = true
		return w.describe("short connections from " + clientHost(address)), nil
	case visits < 2 && !w.hadVisits:
		return "", ctx.Err()
	}
	w.hadVisits = true
	return w.describe("short connections, which may also be health checks: without MONITOR, the server does not tell"), nil
}

func (w *clientWatch) describe(who string) string {
	return fmt.Sprintf("other clients use the server at %s directly (%s)", w.address, who)
}

// describeClients names the first of some connections. It counts those with the same name and host.
func describeClients(list []serverinfo.Client) string {
	const shown = 5
	type application struct{ name, host string }
	counts := map[application]int{}
	var firsts []serverinfo.Client
	for _, c := range list {
		app := application{c.Name, clientHost(c.Address)}
		if counts[app]++; counts[app] == 1 {
			firsts = append(firsts, c)
		}
	}
	var texts []string
	for _, c := range firsts[:min(shown, len(firsts))] {
		text := strings.TrimPrefix(fmt.Sprintf("%.64s at %.100s", c.Name, c.Address), " at ")
		if more := counts[application{c.Name, clientHost(c.Address)}] - 1; more > 0 {
			text += " with " + config.Count(more, "more connection")
		}
		texts = append(texts, text)
	}
	if more := len(firsts) - shown; more > 0 {
		texts = append(texts, "and "+config.Count(more, "other"))
	}
	return strings.Join(texts, ", ")
}

// clientHost returns the address of a client without its port.
func clientHost(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

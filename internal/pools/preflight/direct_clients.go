package preflight

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/wording"
)

// This file finds the applications that still use a server which is about to leave with its data. CLIENT LIST shows those that stay
// connected. MONITOR shows those that connect for a moment, or whose latest command is a PING.

const (
	// watchTime is for how long a server must be without direct clients. Once one has connected for a moment, it is longWatchTime, so
	// that repeated searches do not fall between two of its visits.
	watchTime, longWatchTime = 3 * time.Second, 10 * time.Second
	// watchInterval is the pause between two looks.
	watchInterval = time.Second
)

// ClientFinder searches servers for direct clients, and remembers what it has found by the address of the server. The zero value is
// ready. It is safe for concurrent use.
type ClientFinder struct {
	mu      sync.Mutex // never held while a server is asked
	servers map[string]seenClients
}

// seenClients is what a ClientFinder remembers of one server.
type seenClients struct {
	connected []serverinfo.Client
	// hadVisits is set once a client has connected for a moment, until a search finds nobody.
	hadVisits bool
}

func (f *ClientFinder) get(address string) seenClients {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.servers[address]
}

func (f *ClientFinder) set(address string, seen seenClients) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.servers == nil {
		f.servers = map[string]seenClients{}
	}
	f.servers[address] = seen
}

// Find watches the server at an address for some seconds. It returns a clause that names its direct clients, or the error that hides
// them. The clause is "" if the server has none.
func (f *ClientFinder) Find(ctx context.Context, a *direct.Access, address string) (clause string) {
	w := clientWatch{access: a, address: address, seenClients: f.get(address)}
	err := a.Do(ctx, address, func(client redisconn.Client) (err error) {
		clause, err = w.run(ctx, client)
		return err
	})
	if err != nil {
		clause = fmt.Sprintf("the server at %s does not tell whether other clients use it (%.200v)", address, err)
	}
	w.hadVisits = w.hadVisits && clause != ""
	f.set(address, w.seenClients)
	return clause
}

// clientWatch is one search on one server.
type clientWatch struct {
	access  *direct.Access
	address string
	seenClients
}

// run returns a clause about the first clients that it finds, or "" if there were none for some seconds.
func (w *clientWatch) run(ctx context.Context, client redisconn.Client) (string, error) {
	if _, found, err := w.look(ctx, client); found != "" || err != nil {
		return found, err
	}
	address, err := watchMonitor(ctx, w.access, w.address, client, w.length())
	if err != nil {
		return w.runWithoutMonitor(ctx, client)
	}
	list, found, err := w.look(ctx, client)
	if address == "" {
		return found, err
	}
	w.hadVisits = true
	if i := slices.IndexFunc(list, func(c serverinfo.Client) bool { return c.Address == address }); i >= 0 && found == "" {
		w.connected = list[i : i+1]
		found = w.describe(describeClients(w.connected))
	}
	return cmp.Or(found, w.describe("short connections from "+clientHost(address))), nil
}

// length returns for how long the server must be without direct clients.
func (w *clientWatch) length() time.Duration {
	if w.hadVisits {
		return longWatchTime
	}
	return watchTime
}

// look returns all connections of the server, and a clause about those of applications, or "".
func (w *clientWatch) look(ctx context.Context, client redisconn.Client) (all []serverinfo.Client, found string, _ error) {
	list, err := client.ClientList(ctx).Result()
	if err != nil {
		return nil, "", fmt.Errorf("the account of Ringmain needs CLIENT LIST: %w", err)
	}
	if w.connected = coordination.DirectClientsIn(list, w.connected); len(w.connected) > 0 {
		found = w.describe(describeClients(w.connected))
	}
	return slices.Collect(serverinfo.Clients(list)), found, nil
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
			text += " with " + wording.Count(more, "more connection")
		}
		texts = append(texts, text)
	}
	if more := len(firsts) - shown; more > 0 {
		texts = append(texts, "and "+wording.Count(more, "other"))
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

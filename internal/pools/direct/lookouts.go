package direct

import (
	"context"
	"slices"

	"ringmain/internal/peers"
	"ringmain/internal/redisconn"
)

// Lookouts has a connection to each of some servers, on which a proxy that wants to begin looks for others. They have a name that nobody
// counts, until Claim gives them one. Of two proxies that claim the servers at the same time, at least one sees the other.
type Lookouts struct {
	world   World
	clients []redisconn.Client // nil once a server has failed to answer
}

// Lookouts connects at the first use. The caller must close the result.
func (a *Access) Lookouts(addresses []string) *Lookouts {
	l := &Lookouts{world: a.World}
	for _, address := range addresses {
		t := a.Target(address)
		t.ClientName = peers.ReaderName
		l.clients = append(l.clients, redisconn.New(t))
	}
	return l
}

// Each calls f for each server at the same time, and waits for at most FirstAnswer. It gives up a server if f returns an error that is no
// final refusal.
func (l *Lookouts) Each(ctx context.Context, f func(ctx context.Context, i int, client redisconn.Client) error) {
	Each(l.world, l.clients, func(i int) {
		client := l.clients[i]
		if client == nil {
			return
		}
		ctx, cancel := l.world.WithTimeout(ctx, FirstAnswer)
		defer cancel()
		end := func() { _ = client.Close() }
		stop := l.world.AfterFunc(ctx, end)
		if err := f(ctx, i, client); !stop() || err != nil && !IsFinalRefusal(err) {
			end()
			l.clients[i] = nil
		}
	})
}

// List returns the connections to each server. It has none for a server that does not tell. partial is set if one does not answer.
func (l *Lookouts) List(ctx context.Context) (conns [][]peers.Conn, partial bool) {
	conns = make([][]peers.Conn, len(l.clients))
	l.Each(ctx, func(ctx context.Context, i int, client redisconn.Client) error {
		list, err := client.Do(ctx, "CLIENT", "LIST").Text()
		conns[i] = peers.ConnsIn(list)
		return err
	})
	return conns, slices.Contains(l.clients, nil)
}

// HasAnswers reports whether any server still answers.
func (l *Lookouts) HasAnswers() bool {
	return slices.ContainsFunc(l.clients, func(client redisconn.Client) bool { return client != nil })
}

// Claim gives the connection to each server a name. With peers.ReaderName, it withdraws the claim.
func (l *Lookouts) Claim(ctx context.Context, name func(i int) string) {
	l.Each(ctx, func(ctx context.Context, i int, client redisconn.Client) error {
		return client.Do(ctx, "CLIENT", "SETNAME", name(i)).Err()
	})
}

// Close closes the connections. Any goroutine may call it, also repeatedly, once the other methods have returned.
func (l *Lookouts) Close() {
	for _, client := range l.clients {
		if client != nil {
			_ = client.Close() // no request is pending
		}
	}
}

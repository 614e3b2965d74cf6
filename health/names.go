package health

import (
	"context"
	"slices"

	"ringmain/internal/serverinfo"

	"github.com/redis/go-redis/v9"
)

// ClientList returns the server's reply to CLIENT LIST, with the names of all connections. It uses the connection of the
// latest probe, which must have succeeded. It takes at most the target's Timeout. It must not be called during a probe.
func (p *Prober) ClientList(ctx context.Context) (string, error) {
	return p.text(ctx, "CLIENT", "LIST")
}

// ClientsByID is like ClientList, but only for the connections with these ids, which costs the server little. It needs Redis 6.2.
func (p *Prober) ClientsByID(ctx context.Context, ids ...string) (string, error) {
	args := []any{"CLIENT", "LIST", "ID"}
	for _, id := range ids {
		args = append(args, id)
	}
	return p.text(ctx, args...)
}

// Info is like ClientList, but returns the reply to INFO.
func (p *Prober) Info(ctx context.Context) (string, error) { return p.text(ctx, "INFO") }

// Connections is like ClientList, but returns only the number of the server's clients, which costs it little. The result is 0 if the server
// does not tell.
func (p *Prober) Connections(ctx context.Context) int {
	info, _ := p.text(ctx, "INFO", "clients") // "" after an error
	return int(serverinfo.Info(info).Number("connected_clients"))
}

// HasScript is like ClientList, but reports whether the server has a script with this SHA-1 digest.
func (p *Prober) HasScript(ctx context.Context, digest string) (bool, error) {
	reply := redis.NewBoolSliceCmd(ctx, "SCRIPT", "EXISTS", digest)
	err := p.process(ctx, reply)
	return slices.Contains(reply.Val(), true), err
}

// text sends a command on the connection of the latest probe, and returns the reply.
func (p *Prober) text(ctx context.Context, args ...any) (string, error) {
	reply := redis.NewStringCmd(ctx, args...)
	err := p.process(ctx, reply)
	return reply.Val(), err
}

// process is text for any kind of reply.
func (p *Prober) process(ctx context.Context, reply redis.Cmder) error {
	client := p.current()
	if client == nil {
		return redis.ErrClosed
	}
	ctx, cancel := p.world.WithTimeout(ctx, p.target.Timeout)
	defer cancel()
	defer p.closeOnCancel(ctx, client)()
	_, err := client.Pipelined(ctx, func(pipe redis.Pipeliner) error { // other commands would need a second connection
		return pipe.Process(ctx, reply)
	})
	return err
}

// Rename gives the existing connection its current name, see Target.NameSuffix. If there is no connection yet, it returns
// false. It takes at most the target's Timeout. It must not be called during a probe.
func (p *Prober) Rename(ctx context.Context) (connected bool) {
	client := p.current()
	if client == nil {
		return false
	}
	ctx, cancel := p.world.WithTimeout(ctx, p.target.Timeout)
	defer cancel()
	defer p.closeOnCancel(ctx, client)()
	_, _ = client.Pipelined(ctx, func(pipe redis.Pipeliner) error { // after an error, only the next connection has the name
		pipe.Do(ctx, "CLIENT", "SETNAME", p.target.name())
		return nil
	})
	return true
}

// current returns the client with the current connection, or nil if there is none.
func (p *Prober) current() probeClient {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.client
}

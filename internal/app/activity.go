package app

import (
	"context"
	"strings"

	"ringmain/internal/api"
	"ringmain/proxy/clients"
	"ringmain/proxy/local"
)

// activity implements api.Activity.
type activity struct {
	app     *App
	records *local.Records // the same for all configurations
}

const (
	// Operators see up to shownSlow slow commands, and up to shownClients clients of each event loop.
	shownSlow    = 50
	shownClients = 50
)

// Public implements api.Activity. The activity contains names of keys.
func (a activity) Public() bool { return a.app.keysArePublic() }

// keysArePublic reports whether everybody may see names of keys, without the operators' token. If no listener requires a
// login or a client certificate, everybody can read all keys anyway. But if there is a listener on a Unix socket, the result
// is false, because the permissions of the socket's file decide who can connect.
func (a *App) keysArePublic() bool {
	cfg := a.cfg()
	for _, l := range cfg.KeyListeners() {
		if cfg.RequiresLogin(l) || l.Secure.RequiresCertificate() || strings.HasPrefix(l.Address, "unix:") {
			return false
		}
	}
	return true
}

// SlowCommands implements api.Activity.
func (a activity) SlowCommands() []api.SlowCommand {
	list := []api.SlowCommand{}
	for _, c := range a.records.Slow(shownSlow) {
		list = append(list, api.SlowCommand{At: c.At.UTC(), Seconds: c.Took.Seconds(), Args: c.Args, Address: c.Client, Name: c.Name})
	}
	return list
}

// Clients implements api.Activity.
func (a activity) Clients(ctx context.Context) api.ClientList {
	parts := make(chan []clients.Info, len(a.app.loops))
	asked := 0
	for _, w := range a.app.loops {
		if w.loop.Post(func() { parts <- w.core.SampleClients(shownClients) }) {
			asked++
		}
	}
	list := api.ClientList{Connected: a.app.clients(), Clients: []api.Client{}}
	for range asked {
		select {
		case part := <-parts:
			for _, c := range part {
				list.Clients = append(list.Clients, api.Client{
					ID: c.ID, Address: c.Address, Name: c.Name, User: c.User, Library: c.Library, Command: c.Command,
					Age: c.Age.Seconds(), Idle: c.Idle.Seconds(), Bytes: c.Memory,
				})
			}
		case <-ctx.Done():
			return list
		}
	}
	return list
}

// Locks implements api.Activity.
func (a activity) Locks(ctx context.Context) (*api.LockList, error) { return a.app.quorums.List(ctx) }

// Events implements api.Activity.
func (a activity) Events() []api.Event { return a.app.events.latest() }

package quorums

import (
	"context"

	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/redisconn"
)

// Unattended is the name of a quorum that a controller sets up and changes. It implements kube.Quorum.
type Unattended string

// Name returns the quorum's key in the section quorums.
func (u Unattended) Name() string { return string(u) }

// Initialise makes one attempt to initialise new servers. The record proves that they are new, so they grant locks at once.
func (u Unattended) Initialise(ctx context.Context, cfg *config.Config, record voting.InitRecord) (already bool, _ error) {
	result, err := Initialise(ctx, cfg, u.Name(), InitOptions{AtOnce: true, Record: record})
	return result.Already, err
}

// PlanChange is the function of that name, for a change that keeps the list of servers.
func (u Unattended) PlanChange(ctx context.Context, cfg *config.Config, change voting.Change) (*voting.Plan, error) {
	return PlanChange(ctx, cfg, u.Name(), change, cfg.Quorums[u.Name()].Nodes, voting.ChangeOptions{})
}

// Client returns a client with the quorum's login for the server with this index. The caller must close it.
func (u Unattended) Client(cfg *config.Config, server int) (redisconn.Client, error) {
	return Client(cfg, u.Name(), server)
}

// AdminClient is Client with the server's user default, for commands such as ACL SETUSER.
func (u Unattended) AdminClient(cfg *config.Config, server int, password string) (redisconn.Client, error) {
	q := *cfg.Quorums[u.Name()]
	q.Auth.Username = ""
	asAdmin := &config.Config{Quorums: map[string]*config.Quorum{u.Name(): &q}}
	return clientWith(realWorld{}, asAdmin, u.Name(), server, func() string { return password }, nil)
}

// Lacking returns the number of held locks that some server lacks. It fails unless all servers answer.
func (u Unattended) Lacking(ctx context.Context, cfg *config.Config) (int, error) {
	return countLacking(ctx, cfg.Quorums[u.Name()].Nodes, func(server int) (redisconn.Client, error) { return u.Client(cfg, server) })
}

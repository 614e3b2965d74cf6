package quorums

import (
	"context"
	"errors"
	"sync"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
)

// PlanChange inspects the servers of a quorum, and checks a change of what they store. `ringmain quorum change`, the installer and the
// chart's keeper all begin here. cfg is the new configuration, whose login also serves for formerNodes, the old list. It writes nothing.
// The results are those of voting.Change.Plan.
func PlanChange(ctx context.Context, cfg *config.Config, name string, change voting.Change, formerNodes []string, options voting.ChangeOptions) (*voting.Plan, error) {
	found := voting.Survey{Persistence: PersistenceOf(cfg.Quorums[name])}
	var all sync.WaitGroup
	all.Go(func() { found.Next = survey(ctx, cfg, name) })
	if change.From.Nodes != change.To.Nodes {
		q := *cfg.Quorums[name]
		q.Nodes = formerNodes
		former := &config.Config{Quorums: map[string]*config.Quorum{name: &q}}
		found.Former = survey(ctx, former, name)
		found.Lacking = func() (int, error) { return Unattended(name).Lacking(ctx, former) }
	}
	all.Wait()
	return change.Plan(found, options)
}

// survey inspects all servers of a quorum at once.
func survey(ctx context.Context, cfg *config.Config, name string) []voting.Surveyed {
	q := cfg.Quorums[name]
	servers := make([]voting.Surveyed, len(q.Nodes))
	var all sync.WaitGroup
	for i := range servers {
		s := &servers[i]
		s.Name = q.Nodes[i]
		all.Go(func() {
			client, err := Client(cfg, name, i)
			if err != nil {
				return // whoever applies the change reports it
			}
			defer func() { _ = client.Close() }()
			s.Inspection, err = voting.Inspect(PersistenceOf(q), AskThrough(ctx, client))
			if _, isReply := errors.AsType[redis.Error](err); isReply || errors.Is(err, voting.ErrNoConfig) {
				s.Refusal = err
			}
		})
	}
	all.Wait()
	return servers
}

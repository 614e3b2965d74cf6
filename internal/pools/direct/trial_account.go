package direct

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/redisconn"
)

// tryAccount returns an error if a server gets another user, who lacks something that the pool cannot do without, and that the present
// user has.
func (t Trial) tryAccount(ctx context.Context, address string) error {
	is := t.After.At(address)
	if is.Auth.Username == t.Before.At(address).Auth.Username || !t.After.Config.IsManaged() && !t.After.Config.ByCluster() {
		return nil
	}
	cfg := cmp.Or(t.Config, &config.Config{})
	lacking := t.After.lacking(ctx, cfg, address)
	if len(lacking) == 0 || !t.Serving[address] && t.Before.logIn(ctx, address) != nil {
		return nil
	}
	already := t.Before.lacking(ctx, cfg, address)
	if lacking = slices.DeleteFunc(lacking, func(name string) bool { return slices.Contains(already, name) }); len(lacking) == 0 {
		return nil
	}
	return fmt.Errorf("%s: the server at %s is in use, and would be lost: it refuses this account %s, or the keys %s*. "+
		"Give the account the permissions that ringmain check --acl prints", t.After.loginPath(is), address, strings.Join(lacking, ", "), config.Reserved)
}

// lacking returns the commands that the pool cannot do without, and that a server refuses. Silence is no refusal.
func (a *Access) lacking(ctx context.Context, cfg *config.Config, address string) (names []string) {
	patient, pool, target := *a, *a.Config, a.trialTarget(address)
	pool.Health.Timeout = config.Duration(target.Timeout)
	patient.Config, patient.ClientName = &pool, target.ClientName
	if pool.HasReplicated(address) {
		names, _ = patient.refusedInQueue(ctx, address, []string{"REPLICAOF " + invalid + " " + invalid, "CONFIG SET " + invalid + " 1"})
	}
	_, lacks, _ := patient.TryFeatures(ctx, cfg, address)
	for _, lack := range lacks {
		if lack.Without == "" {
			names = append(names, lack.Missing...)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// LoginTrials returns a trial for each address. It skips "" and duplicates.
func (a *Access) LoginTrials(addresses []string) (trials []credentials.LoginTrial) {
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		ping := func(ctx context.Context, password string) error {
			t := a.trialTarget(address)
			t.Password, t.NextPassword = func() string { return password }, nil
			client := redisconn.New(t)
			end := func() { _ = client.Close() }
			defer end()
			defer a.World.AfterFunc(ctx, end)()
			return client.Ping(ctx).Err()
		}
		if login := a.At(address).login; address != "" && login != nil {
			trials = append(trials, credentials.LoginTrial{Login: login, Server: address, Ping: ping})
		}
	}
	return trials
}

package installer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/quorums"
	"ringmain/internal/redisconn"
)

// checkCounters returns an error if a counter would be refused because it joins the generated quorum, or start over because it leaves. It
// searches only this machine's servers of the pools: apply.sh checks all machines before it changes one.
func (c *change) checkCounters(ctx context.Context) error {
	is, wanted := c.before.config, c.after.config
	if is == nil || c.before.sharedSettings().Hash == c.after.sharedSettings().Hash {
		return nil
	}
	var errs []error
	for _, cost := range quorums.Costs(ctx, is, wanted) {
		errs = append(errs, errors.New(cost.Text))
	}
	for _, s := range c.before.servers {
		if len(wanted.Counters) > 0 && !c.before.isInQuorum(s) && c.after.serverOn(s.port) != nil {
			errs = append(errs, c.checkCountersOn(ctx, s.port))
		}
	}
	return errors.Join(errs...)
}

// checkCountersOn returns an error if the server of a pool may have a key that becomes a counter.
func (c *change) checkCountersOn(ctx context.Context, port string) error {
	running := c.updateOn(port)
	if running == nil {
		return fmt.Errorf("the server on port %s may have keys that become counters: start it, so that it can be searched", port)
	}
	before, after := quorums.CounterQuorums(c.before.config), quorums.CounterQuorums(c.after.config)
	key, database, err := findKey(ctx, running.client, func(key string) bool {
		return after([]byte(key)) != "" && before([]byte(key)) == "" && !strings.HasPrefix(key, config.Reserved)
	})
	switch {
	case err != nil:
		return fmt.Errorf("the server on port %s cannot be searched for counters (%w): try again", port, err)
	case database < 0:
		return nil
	}
	return fmt.Errorf("keys such as %.200q in database %d become counters, which are refused until they have adopted their numbers. "+
		"Apply with --force, and then run ringmain quorum adopt on one machine", key, database)
}

// findKey returns any wanted key of a server and its database, which is -1 if there is none. The client stays in the last database.
func findKey(ctx context.Context, client redisconn.Client, isWanted func(key string) bool) (key string, database int, _ error) {
	databases, err := direct.Databases(ctx, client)
	if err != nil {
		return "", -1, err
	}
	for _, database := range databases {
		for page, err := range direct.Scan(ctx, client, database, "") {
			if err != nil {
				return "", -1, err
			}
			if i := slices.IndexFunc(page.Keys, isWanted); i >= 0 {
				return page.Keys[i], database, nil
			}
		}
	}
	return "", -1, nil
}

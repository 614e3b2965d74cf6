package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/quorums"
)

// initQuorum initialises the servers of a quorum in cfg.
func initQuorum(ctx context.Context, flags *Flags, cfg *config.Config, name string, options quorums.InitOptions) (err error) {
	servers := strings.Join(cfg.Quorums[name].Nodes, ", ")
	var result quorums.InitResult
	flags.waitFor(ctx, "the servers at "+servers, func(ctx context.Context) {
		result, err = quorums.Initialise(ctx, cfg, name, options)
	})
	switch {
	case errors.Is(err, quorums.ErrInitialisedBefore):
		return fmt.Errorf("%w. Check their volumes and addresses. If the data is lost, stop all proxies, and restore a backup (ringmain restore --only-counters), "+
			"or start over with all counters at zero: "+
			"ringmain quorum init %s", err, name)
	case err != nil:
		return err
	case result.Already:
		fmt.Fprintf(flags.stdout, "quorum %q is initialised already: nothing was changed\n", name)
	case result.Quarantine > 0:
		fmt.Fprintf(flags.stdout, "quorum %q is initialised: %s; locks can be acquired in %v\n", name, servers, result.Quarantine.Round(time.Second))
	default:
		fmt.Fprintf(flags.stdout, "quorum %q is initialised: %s\n", name, servers)
	}
	return nil
}

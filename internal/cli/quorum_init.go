package cli

import (
	"context"
	crand "crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/quorums"
	"ringmain/internal/quorums/voting"
)

// initTimeout is the maximum time that `quorum init` takes for all servers together.
const initTimeout = 30 * time.Second

// initQuorum initialises the servers of a quorum.
func initQuorum(ctx context.Context, flags *Flags, name, file string, atOnce bool) error {
	cfg, err := config.Load(file)
	if err != nil {
		return err
	}
	q := cfg.Quorums[name]
	switch {
	case q == nil:
		return fmt.Errorf("%s has no quorum %q: it has %s", file, name, quorumsOf(cfg))
	case q.Embedded > 0:
		return fmt.Errorf("quorum %q is embedded: it needs no initialisation", name)
	case !q.Persistent():
		return fmt.Errorf("quorum %q has persistence: none: it needs no initialisation", name)
	}
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	setup := &voting.Initialisation{Nodes: q.SetHash(), Hash: cfg.SettingsHash(name), Random: random}
	if ttl, drift := cfg.MaxTTL(name); !atOnce {
		setup.Quarantine = voting.Quarantine(time.Duration(ttl), drift)
	}
	already := false
	flags.waitFor(ctx, "the servers at "+strings.Join(q.Nodes, ", "), func(ctx context.Context) {
		servers, closeAll, failed := newServers(ctx, cfg, name)
		defer closeAll()
		if err = failed; err == nil {
			already, err = setup.Run(servers)
		}
	})
	switch {
	case err != nil:
		return err
	case already:
		fmt.Fprintf(flags.stdout, "quorum %q is initialised already: nothing was changed\n", name)
	case setup.Quarantine > 0:
		fmt.Fprintf(flags.stdout, "quorum %q is initialised: %s; locks can be acquired in %v\n", name, strings.Join(q.Nodes, ", "), setup.Quarantine.Round(time.Second))
	default:
		fmt.Fprintf(flags.stdout, "quorum %q is initialised: %s\n", name, strings.Join(q.Nodes, ", "))
	}
	return nil
}

func quorumsOf(cfg *config.Config) string {
	if len(cfg.Quorums) == 0 {
		return "none"
	}
	return strings.Join(slices.Sorted(maps.Keys(cfg.Quorums)), ", ")
}

// newServers returns a voting.NewServer for each server of a quorum, with a connection to the server and a
// description of its data. The caller must call closeAll, even after an error.
func newServers(ctx context.Context, cfg *config.Config, name string) (servers []voting.NewServer, closeAll func(), err error) {
	q := cfg.Quorums[name]
	servers = make([]voting.NewServer, len(q.Nodes))
	errs := make([]error, len(q.Nodes))
	var closers []func() error
	var all sync.WaitGroup
	for i, address := range q.Nodes {
		client, err := quorums.Client(cfg, name, i)
		if err != nil {
			errs[i] = err
			continue
		}
		closers = append(closers, client.Close)
		servers[i] = voting.NewServer{Name: address, Ask: quorums.AskThrough(ctx, client)}
		all.Go(func() { servers[i].Inspection, errs[i] = voting.Inspect(voting.FsyncAlways, servers[i].Ask) })
	}
	all.Wait()
	closeAll = func() {
		for _, f := range closers {
			_ = f() // an error does not matter, because all replies have been read
		}
	}
	for i, err := range errs {
		if err != nil {
			return nil, closeAll, fmt.Errorf("%w: %s cannot be checked: %w", voting.ErrNothingChanged, q.Nodes[i], shortError(err))
		}
	}
	return servers, closeAll, nil
}

func random() string {
	var b [8]byte
	_, _ = crand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

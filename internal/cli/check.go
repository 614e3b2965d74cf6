package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/topology/layout"
	"ringmain/internal/wording"
	"ringmain/router"
)

var checkCommand = Command{
	Name: "check", Arguments: "[--config FILE] [--servers | --offline | --acl]",
	Summary: "Check a configuration file",
	Details: `Lists all errors in the file with their lines, and exits with 1 if there are any. For a valid
configuration, it prints a summary, and warnings about settings that may be mistakes. It also
checks the servers of quorums. If several proxies share the list of a pool's servers, it checks that
the file has the same servers. These checks take at most 3 seconds.

With --servers, it also finds the servers of all pools, connects to each like a proxy, and prints what
works there. It tries etcd or ZooKeeper, too, and warns of leftovers in a sample of the keys. It exits
with 1 if Ringmain cannot use a server or the store, or if a start would refuse them.

With --acl, it only prints the ACL SETUSER command for the servers of each pool.`,
}

// check runs `ringmain check`.
func check(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(checkCommand, stdout, stderr)
	file := flags.Config()
	flags.show(proxyFlags...)
	offline := flags.Bool("offline", false, "do not connect to any server")
	servers := flags.Bool("servers", false, "also check the servers of pools")
	acl := flags.Bool("acl", false, "print the permissions that Ringmain needs on the servers")
	rest, code, done := flags.Parse(args)
	if done {
		return code
	}
	if len(rest) > 0 {
		return flags.Unexpected(rest[0])
	}
	if *servers && *offline {
		return flags.UsageError("--servers and --offline cannot be used together")
	}
	if *servers && *acl {
		return flags.UsageError("--servers and --acl cannot be used together")
	}
	cfg, _, err := load(ctx, file, *offline)
	if err != nil {
		return flags.invalid(file.String(), err)
	}
	if *acl {
		printACLs(stdout, stderr, cfg)
		return ExitOK
	}
	if len(cfg.Refusals) > 0 {
		return flags.invalid(file.String(), cfg.Refusals)
	}
	printSummary(stdout, file.String(), cfg)
	exit := ExitOK
	if *servers {
		if !checkPoolServers(ctx, flags, cfg) {
			exit = ExitError
		}
		var warnings []string
		flags.waitFor(ctx, "a sample of each server's keys", func(ctx context.Context) { warnings = checkLeftovers(ctx, cfg) })
		printWarnings(stdout, warnings)
	}
	notes := cfg.Notes
	if !*offline {
		var warnings, more []string
		flags.waitFor(ctx, "the servers of quorums and of shared pools", func(ctx context.Context) { warnings, more = checkRunning(ctx, cfg) })
		printWarnings(stdout, warnings)
		notes = append(notes, more...)
	}
	for _, note := range notes {
		fmt.Fprintf(stdout, "note: %s\n", note)
	}
	return exit
}

func printWarnings(w io.Writer, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
}

// printSummary prints what a valid configuration contains, and the warnings in cfg. It connects to no server.
func printSummary(w io.Writer, file string, cfg *config.Config) {
	fmt.Fprintf(w, "%s is valid: %s, %s, %s%s, %s%s\n", file,
		wording.Count(len(cfg.Listeners), "listener"), wording.Count(len(cfg.Pools), "pool"),
		nodeCount(cfg), replicaCount(cfg), wording.Count(len(cfg.Routes), "route"), quorumSummary(cfg))
	printQuorums(w, cfg)
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		if p := cfg.Pools[name]; p.Reroutes() {
			fmt.Fprintf(w, "reroutes: pools.%s: %s of %s may be out; Ringmain deletes keys on their servers, and everything in their %s\n",
				name, mayBeOut(cfg, p), wording.Count(len(p.Nodes), "node"), nameRefuges(p))
		} else if p.IsManaged() {
			fmt.Fprintf(w, "managed: pools.%s: keys move with their servers; Ringmain deletes keys on these servers only where they do not belong\n", name)
		}
	}
	for _, c := range cfg.Certificates {
		fmt.Fprintf(w, "certificate: %s: for %s, valid until %s\n", c.Path, c.Name, c.NotAfter.UTC().Format(time.DateTime))
	}
	for _, warning := range cfg.Warnings {
		fmt.Fprintf(w, "warning: %s\n", warning.Error())
	}
}

// mayBeOut says how many nodes of a pool that reroutes may be out at the same time.
func mayBeOut(cfg *config.Config, p *config.Pool) string {
	n := p.MaxDown()
	if cfg.Topology.Shared() {
		n = p.MaxDownInFleet(len(p.Nodes))
	}
	if n == 0 {
		return "none"
	}
	return fmt.Sprint("at most ", n)
}

// checkRunning checks the servers of all quorums. If running proxies share the list of a pool's servers, checkRunning
// also compares this list with the nodes in the configuration. It returns warnings and notes, and takes at most
// checkTimeout.
func checkRunning(ctx context.Context, cfg *config.Config) (warnings, notes []string) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	outdated := make(chan []string, 1)
	go func() { outdated <- checkNodes(ctx, cfg) }()
	warnings, notes = checkQuorums(ctx, cfg)
	return append(<-outdated, warnings...), notes
}

// nodeCount returns the number of nodes as text, for example "3 nodes and those of 2 DNS names". If a pool finds its
// nodes with DNS, the configuration only has the DNS names.
func nodeCount(cfg *config.Config) string {
	nodes, names := 0, 0
	for _, p := range cfg.Pools {
		if p.ByDNS() {
			names += len(p.Nodes)
		} else {
			nodes += len(p.Nodes) + p.Embedded
		}
	}
	switch {
	case names == 0:
		return wording.Count(nodes, "node")
	case nodes == 0:
		return "the nodes of " + wording.Count(names, "DNS name")
	}
	return wording.Count(nodes, "node") + " and those of " + wording.Count(names, "DNS name")
}

// replicaCount returns the number of replicas as text, for example " with 2 replicas", or "" if there are none.
func replicaCount(cfg *config.Config) string {
	n := 0
	for _, pool := range cfg.Pools {
		for _, node := range pool.Nodes {
			n += len(node.Replicas)
		}
	}
	if n == 0 {
		return ""
	}
	return " with " + wording.Count(n, "replica")
}

// invalid prints the error that load has returned for a configuration file. It returns the exit code.
func (f *Flags) invalid(file string, err error) int {
	problems := config.Problems(nil)
	if !errors.As(err, &problems) || f.needsSudo(err) {
		return f.Fail(err)
	}
	for _, one := range problems {
		fmt.Fprintln(f.stderr, one.Error())
	}
	fmt.Fprintf(f.stderr, "%s is not valid: %s\n", file, problems.Count())
	return ExitError
}

// load reads a configuration. It returns the configuration, and the snapshot that a proxy with this configuration
// would use. In this snapshot, embedded servers have no addresses.
func load(ctx context.Context, file *Source, offline bool) (*config.Config, *router.Snapshot, error) {
	cfg, err := file.read(ctx, offline)
	if err != nil {
		return nil, nil, err
	}
	pools, routes := layout.Placement(cfg)
	snapshot, err := router.New(1, pools, routes)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", file, err)
	}
	return cfg, snapshot, nil
}

// nameRefuges returns a text such as "database 15".
func nameRefuges(p *config.Pool) string {
	if p.Databases == 0 {
		return fmt.Sprintf("database %d", p.RefugeDatabase)
	}
	return fmt.Sprintf("databases %d to %d", p.Refuges().Lowest(), p.RefugeDatabase)
}

package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/quorums"
)

// examineTimeout limits the time to find and try the servers of all pools.
const examineTimeout = 15 * time.Second

// checkPoolServers tries the servers of all pools and the store, and prints the result. It reports whether Ringmain can use them all.
func checkPoolServers(ctx context.Context, flags *Flags, cfg *config.Config) (usable bool) {
	var found []pools.Examined
	var hasStore bool
	var storeErr, refusal error
	var refusals, notes []string
	flags.waitFor(ctx, "the servers of the pools", func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, examineTimeout)
		defer cancel()
		var work sync.WaitGroup
		work.Go(func() { hasStore, storeErr = pools.ExamineStore(ctx, cfg) })
		work.Go(func() { refusals = startRefusals(ctx, cfg) })
		work.Go(func() { notes, refusal = checkOthers(ctx, cfg) })
		found = pools.Examine(ctx, cfg)
		work.Wait()
	})
	w := flags.stdout
	printExamined(w, found)
	problems, weaker := judgeExamined(found)
	problems = append(problems, refusals...)
	if refusal != nil {
		problems = append(problems, "a start would be refused: "+refusal.Error())
	}
	switch {
	case storeErr != nil:
		problems = append(problems, fmt.Sprintf("topology.%s: the store cannot be used: %v", cfg.Topology.Store, storeErr))
	case hasStore:
		fmt.Fprintf(w, "store: %s works\n", cfg.Topology.Store)
	case cfg.Topology.InRaft():
		fmt.Fprintln(w, "store: raft is not tried, because only a running member can use it: its log says whether it works")
	}
	for _, text := range slices.Concat(problems, weaker) {
		fmt.Fprintf(w, "warning: %s\n", printable(text))
	}
	for _, note := range notes {
		fmt.Fprintf(w, "note: %s\n", printable(note))
	}
	if slices.ContainsFunc(found, func(e pools.Examined) bool { return len(e.Lacks) > 0 }) {
		fmt.Fprintln(w, "note: if an ACL is the cause, ringmain check --acl prints the permissions")
	}
	switch {
	case len(problems) > 0:
	case len(weaker) > 0:
		fmt.Fprintln(w, "servers: Ringmain can use them, with the limits above")
	default:
		fmt.Fprintln(w, "servers: all of them can be used")
	}
	return len(problems) == 0
}

// startRefusals returns why a proxy would not serve, although its servers work.
func startRefusals(ctx context.Context, cfg *config.Config) []string {
	refusals := pools.ExaminePlans(ctx, cfg, func(name string) string { return quorums.PeekText(ctx, cfg, cfg.Topology.Quorum, name) })
	if err := copies.CheckStart(ctx, pools.Real{}, cfg, quorums.KeysIn(cfg)); err != nil {
		refusals = append(refusals, strings.Split(err.Error(), "\n")...)
	}
	return refusals
}

// printExamined prints a table with a row for each server.
func printExamined(w io.Writer, found []pools.Examined) {
	if len(found) == 0 {
		return
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "POOL\tSERVER\tVERSION\tWORKS\tMISSING")
	for _, e := range found {
		var missing []string
		for _, l := range e.Lacks {
			missing = append(missing, l.Missing...)
		}
		works := strings.Join(append([]string{map[bool]string{false: "commands", true: "reads"}[e.IsReplica]}, e.Works...), " ")
		if slices.Sort(missing); e.Problem != "" || slices.ContainsFunc(e.Lacks, isFatal) {
			works = "nothing"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", printable(e.Pool), printable(cmp.Or(e.Address, "?")), printable(fmt.Sprintf("%.20s", cmp.Or(e.Version, "?"))), works,
			cmp.Or(strings.Join(slices.Compact(missing), ", "), "-"))
	}
	_ = t.Flush() // like all other output
}

func isFatal(l direct.Lack) bool { return l.Without == "" }

// judgeExamined returns what keeps Ringmain from using servers, and which promises are weaker. Servers of a pool with the same lack share
// a sentence.
func judgeExamined(found []pools.Examined) (problems, weaker []string) {
	for _, e := range found {
		if e.Problem != "" {
			problems = append(problems, e.Path+": "+e.Problem)
		}
		weaker = append(weaker, e.Notes...)
		for _, l := range e.Lacks {
			missing := strings.Join(l.Missing, ", ")
			if isFatal(l) {
				problems = append(problems, fmt.Sprintf("%s: the server at %s lacks %s, which this kind of pool needs", e.Path, e.Address, missing))
			} else if text := fmt.Sprintf("pools.%s: on servers without %s, %s", e.Pool, missing, l.Without); !slices.Contains(weaker, text) {
				weaker = append(weaker, text)
			}
		}
	}
	return slices.Compact(problems), weaker
}

// printACLs prints the account that each pool needs on its servers. Only commands go to w.
func printACLs(w, notes io.Writer, cfg *config.Config) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		if p := cfg.Pools[name]; p.Embedded == 0 {
			fmt.Fprintf(notes, "For pool %s, replace PASSWORD, run this on each server, and let Ringmain log in with this account:\n", printable(name))
			fmt.Fprintln(w, direct.ACL(p))
		}
	}
}

// checkNodes finds pools whose nodes in the configuration are outdated. Running proxies can share the list of a pool's
// servers. If this list is different from the nodes in the configuration, checkNodes returns a warning. If it cannot read
// the list of a pool, it returns no warning for this pool.
func checkNodes(ctx context.Context, cfg *config.Config) (warnings []string) {
	if !cfg.Topology.Shared() {
		return nil
	}
	names := slices.Sorted(maps.Keys(cfg.Pools))
	found := make([]string, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		if cfg.Pools[name].IsManaged() {
			all.Go(func() { found[i] = pools.OutdatedNodes(ctx, cfg, name) })
		}
	}
	all.Wait()
	for i, differences := range found {
		if differences != "" {
			warnings = append(warnings, fmt.Sprintf("pools.%s.nodes: differ from the list that the running proxies use (%s). If you have just edited them, reload. Otherwise, update them", names[i], differences))
		}
	}
	return warnings
}

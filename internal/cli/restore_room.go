package cli

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/wording"
)

// isAnchor reports whether a node gets the keys that its pool does not spread.
func isAnchor(pool api.PoolState, node string) bool {
	return pool.Spread != nil && pool.Spread.Anchor == node
}

// makeRoom returns a clause that says how to get more room on a node.
func makeRoom(pool api.PoolState, node string) string {
	const raiseMemory = "give its servers more memory and raise their maxmemory, or "
	if isAnchor(pool, node) {
		return raiseMemory + "add prefixes of independent keys to spread, because further nodes only take keys with these"
	}
	return raiseMemory + "add a node"
}

// checkRoom returns an error if a node seems too small for the keys that it lacks.
func (r *restore) checkRoom(ctx context.Context, homes []move.StrayHome) error {
	k := slices.IndexFunc(homes, func(home move.StrayHome) bool { return !home.Fits() })
	if k < 0 {
		return nil
	}
	home := homes[k]
	advice := ": " + makeRoom(r.pool, home.Node) + ".\n" + describeEmptied(homes)
	if isAnchor(r.pool, home.Node) {
		if cause := spreadAsSaved(r.pool, r.inputs.Layout(ctx)); cause != "" {
			advice = ".\n" + cause + "\nWith the present spread, the node needs more memory. " + describeEmptied(homes)
		}
	}
	return fmt.Errorf("node %q has room for %s, but would need about %s%s"+
		"To overrule this estimate, add --force. The restore then stops if a node fills up, and evicts nothing",
		home.Node, wording.Size(*home.Room), wording.Size(home.Bytes+home.Fit.Buffers()), advice)
}

// describeEmptied returns lines that say whether all keys would fit after a flush, or "" if that is not known.
func describeEmptied(homes []move.StrayHome) string {
	var needs strings.Builder
	for _, home := range homes {
		if f := home.Fit; f != nil && !f.FitsEmptied() {
			fmt.Fprintf(&needs, "  Node %s %s.%s\n", printable(home.Node), describeShortage(f), describeBacklog(f))
		}
	}
	switch {
	case needs.Len() > 0:
		return "The files would NOT fit the emptied pool:\n" + needs.String()
	case len(homes) == 0 || slices.ContainsFunc(homes, func(home move.StrayHome) bool { return home.Fit == nil }):
		return ""
	}
	return "The files would fit the emptied pool.\n"
}

// describeShortage returns a predicate that says what a node needs for all its keys, with a margin.
func describeShortage(f *move.Fit) string {
	const mib = 1 << 20
	lacks := f.All + f.Buffers() - f.Emptied
	if f.Limit == 0 {
		return "needs a machine with " + wording.Size(lacks) + " more"
	}
	text := fmt.Sprintf("needs maxmemory %dmb on each of its servers", (f.Limit+lacks+min(lacks, f.Backlog)+f.All/10)/mib+2)
	refusing := *f
	if refusing.Evicts, refusing.Overdraws = false, true; f.Evicts && refusing.FitsEmptied() {
		text += ", or maxmemory-policy noeviction"
	}
	return text
}

// describeBacklog returns a further sentence if the replication backlog takes much of a node's memory.
func describeBacklog(f *move.Fit) string {
	if f == nil || f.Limit == 0 || f.Backlog <= f.Limit/8 {
		return ""
	}
	return " Its repl-backlog-size takes " + wording.Size(f.Backlog) + " of its memory."
}

// describeFull returns a line for each node that the restore fills up. It takes the homes of the preview.
func describeFull(pool api.PoolState, homes []move.StrayHome) string {
	var b strings.Builder
	for _, home := range homes {
		if home.FillsUp() {
			fmt.Fprintf(&b, "These keys fill node %s: before the applications write, %s.%s\n", printable(home.Node), makeRoom(pool, home.Node), describeBacklog(home.Fit))
		}
	}
	return b.String()
}

// defaultReaderMemory returns the default of --memory, which is 0 except on Linux. The pool's servers on this machine will need the rest.
func defaultReaderMemory() config.Size {
	text, _ := os.ReadFile("/proc/meminfo")
	_, figure, _ := strings.Cut(string(text), "MemAvailable:")
	var kib int64
	_, _ = fmt.Sscan(figure, &kib)
	available := config.Size(kib << 10)
	if limit, isLimited := config.CgroupMemory(); isLimited {
		available = min(available, limit)
	}
	return available / 4
}

package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/internal/pools/move"
	"ringmain/internal/wording"
)

const raiseMemory = "give its servers more memory and raise their maxmemory, or add a node"

// checkRoom returns an error if a node seems too small for the keys that it lacks.
func checkRoom(homes []move.StrayHome) error {
	k := slices.IndexFunc(homes, func(home move.StrayHome) bool { return !home.Fits() })
	if k < 0 {
		return nil
	}
	home := homes[k]
	return fmt.Errorf("node %q has room for %s, but would need about %s: %s.\n%s"+
		"To overrule this estimate, add --force. The restore then stops if a node fills up, and evicts nothing",
		home.Node, wording.Size(*home.Room), wording.Size(home.Bytes+home.Fit.Buffers()), raiseMemory, describeEmptied(homes))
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
func describeFull(homes []move.StrayHome) string {
	var b strings.Builder
	for _, home := range homes {
		if home.FillsUp() {
			fmt.Fprintf(&b, "These keys fill node %s: before the applications write, %s.%s\n", printable(home.Node), raiseMemory, describeBacklog(home.Fit))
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

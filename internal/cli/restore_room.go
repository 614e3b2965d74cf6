package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/internal/pools/move"
)

const raiseMemory = "give its servers more memory and raise their maxmemory, or add a node"

// checkRoom returns an error if a node seems too small for the keys that it lacks.
func checkRoom(homes []move.StrayHome) error {
	k := slices.IndexFunc(homes, func(home move.StrayHome) bool { return !home.Fits() })
	if k < 0 {
		return nil
	}
	home := homes[k]
	return fmt.Errorf("node %q has room for %s, but would get about %s: %s.\n%s"+
		"To overrule this estimate, add --force. The restore then stops if a node fills up, and evicts nothing",
		home.Node, move.Size(*home.Room), move.Size(home.Bytes), raiseMemory, describeEmptied(homes))
}

// describeEmptied returns lines that say whether all keys would fit after a flush, or "" if that is not known.
func describeEmptied(homes []move.StrayHome) string {
	for _, home := range homes {
		if f := home.Fit; f != nil && !f.FitsEmptied() {
			text := fmt.Sprintf("The files would NOT fit the emptied pool: node %s would have room for %s, but get about %s.\n"+
				"Raise its maxmemory before you flush.\n", printable(home.Node), move.Size(f.Emptied), move.Size(f.All))
			if f.Evicts {
				text += "To be filled to its limit again, it needs maxmemory-policy noeviction.\n"
			}
			return text
		}
	}
	if len(homes) == 0 || slices.ContainsFunc(homes, func(home move.StrayHome) bool { return home.Fit == nil }) {
		return ""
	}
	return "The files would fit the emptied pool.\n"
}

// describeFull returns a line for each node that the restore fills up. It takes the homes of the preview.
func describeFull(homes []move.StrayHome) string {
	var b strings.Builder
	for _, home := range homes {
		if home.FillsUp() {
			fmt.Fprintf(&b, "These keys fill node %s, so it may refuse writes: %s.\n", printable(home.Node), raiseMemory)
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

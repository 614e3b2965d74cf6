package admin

import (
	"math"
	"strconv"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/metric/hotkeys"
)

// hotKeys returns the keys with the most commands and the most bytes on this loop. It is called on the loop.
func (w *loopState) hotKeys() *hotkeys.Counts {
	counts := w.loop.HotKeys(hotkeys.Commands, hotkeys.Bytes)
	return &counts
}

// hotKeys returns the keys with the most traffic in all event loops.
func (a *Admin) hotKeys() api.KeyList {
	var all []hotkeys.Counts
	copies, fresh := a.keyReader.read()
	for i, counts := range copies {
		if fresh[i] {
			all = append(all, *counts)
		}
	}
	var result api.KeyList
	list := func(by hotkeys.Measure) []api.KeyCounts {
		top, over := hotkeys.Top(all, by, nil)
		result.Seconds = int(math.Ceil(over.Seconds()))
		counts := make([]api.KeyCounts, len(top))
		for i := range top {
			name, missing := top[i].Name()
			counts[i] = api.KeyCounts{
				Key:       escaped(name),
				MoreBytes: missing,
				Commands:  round(top[i].Of(hotkeys.Commands)),
				Bytes:     round(top[i].Of(hotkeys.Bytes)),
			}
		}
		return counts
	}
	result.ByCommands, result.ByBytes = list(hotkeys.Commands), list(hotkeys.Bytes)
	return result
}

func round(n float64) int64 { return int64(math.Round(n)) }

// escaped returns a key as valid UTF-8: backslashes and bytes that are not printable are escaped, as in Go or C.
func escaped(key []byte) string {
	quoted := strconv.Quote(string(key))
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

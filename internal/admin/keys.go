package admin

import (
	"math"
	"strconv"
	"strings"

	"ringmain/internal/metric/hotkeys"
)

// keyList has two lists of keys: the keys with the most commands, and the keys with the most bytes.
type keyList struct {
	// Seconds is the length of the period in which commands and bytes were counted.
	Seconds    int         `json:"seconds"`
	ByCommands []keyCounts `json:"by_commands"`
	ByBytes    []keyCounts `json:"by_bytes"`
}

// keyCounts says how many commands used a key, and how many bytes these commands and their replies had.
type keyCounts struct {
	// Key is the key as printable text (see the function escaped). If the key is long, its end is cut off, and MoreBytes
	// is the number of missing bytes.
	Key       string `json:"key"`
	MoreBytes int    `json:"more_bytes,omitempty"`
	Commands  int64  `json:"commands"`
	Bytes     int64  `json:"bytes"`
}

// hotKeys returns the keys with the most commands and the most bytes on this loop. It is called on the loop.
func (w *loopState) hotKeys() *hotkeys.Counts {
	counts := w.loop.HotKeys(hotkeys.Commands, hotkeys.Bytes)
	return &counts
}

// hotKeys returns the keys with the most traffic in all event loops.
func (a *Admin) hotKeys() keyList {
	var all []hotkeys.Counts
	copies, fresh := a.keyReader.read()
	for i, counts := range copies {
		if fresh[i] {
			all = append(all, *counts)
		}
	}
	var result keyList
	list := func(by hotkeys.Measure) []keyCounts {
		top, over := hotkeys.Top(all, by, nil)
		result.Seconds = int(math.Ceil(over.Seconds()))
		counts := make([]keyCounts, len(top))
		for i := range top {
			name, missing := top[i].Name()
			counts[i] = keyCounts{escaped(name), missing, round(top[i].Of(hotkeys.Commands)), round(top[i].Of(hotkeys.Bytes))}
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

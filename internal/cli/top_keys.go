package cli

import (
	"fmt"

	"ringmain/internal/api"
)

// keyLines returns a heading, and a line for each hot key, but at most n lines in total. If there is no room for any key, it
// returns nil.
func keyLines(k api.KeyList, n int) []string {
	if n < 2 || len(k.ByCommands) == 0 || k.Seconds == 0 {
		return nil
	}
	lines := []string{fmt.Sprintf("%-35s %11s %9s", fmt.Sprintf("HOT KEYS OF THE LAST %d S", k.Seconds), "COMMANDS/S", "KIB/S")}
	for _, key := range k.ByCommands[:min(n-1, len(k.ByCommands))] {
		seconds := float64(k.Seconds)
		lines = append(lines, fmt.Sprintf("%-35s %11.0f %9.0f", clipped(printable(key.Key), 35),
			float64(key.Commands)/seconds, float64(key.Bytes)/1024/seconds))
	}
	return lines
}

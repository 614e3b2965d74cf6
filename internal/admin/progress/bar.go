package progress

import (
	"fmt"
	"strings"

	"ringmain/internal/move"
	"ringmain/internal/wording"
)

// barWidth is the number of characters in a bar.
const barWidth = 20

// Bar returns a text for Set that shows how far the keys of a pool have moved.
func Bar(pool string, s *move.Status) string {
	done := int(s.Progress() * barWidth)
	text := fmt.Sprintf("[%s%s] %3.0f%% pool %s: %s, %s copied", strings.Repeat("#", done), strings.Repeat(".", barWidth-done), 100*s.Progress(), pool, s.Phase,
		wording.Count(int(s.Copied), "key"))
	if s.Note != "" {
		text += ": " + s.Note
	}
	return text
}

// IsBar reports whether a text is from Bar.
func IsBar(text string) bool { return strings.HasPrefix(text, "[") }

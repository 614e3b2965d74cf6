package peers

import (
	"strconv"
	"strings"
)

// Words follow PlansName, each after a comma. A release ignores those that it does not know.
type Words struct {
	// Claims has the slots of the servers that a slow command of this proxy may be blocking.
	Claims []int
	// Waits is set while commands wait for a server of a cache.
	Waits bool
	// Keeps has the IDs of the leaving patterns that the proxy still has.
	Keeps []string
	// File is nil without topology.max_members.
	File *File
}

// File has the fields of coordination.FileTag. None contains a dot or a comma.
type File struct{ Process, List, KeepData, Origin string }

const waitsWord, keepsWord, fileWord = "waits", "keeps.", "file."

// String returns the text that follows PlansName. The results of several calls may be joined.
func (w Words) String() (text string) {
	for _, slot := range w.Claims {
		text += "," + strconv.Itoa(slot)
	}
	if w.Waits {
		text += "," + waitsWord
	}
	for _, id := range w.Keeps {
		text += "," + keepsWord + id
	}
	if f := w.File; f != nil {
		text += "," + fileWord + strings.Join([]string{f.Process, f.List, f.KeepData, f.Origin}, ".")
	}
	return text
}

// parseWords reads what follows ClaimPrefix.
func parseWords(text string) (w Words) {
	for word := range strings.SplitSeq(text, ",") {
		if word == waitsWord {
			w.Waits = true
		} else if id, ok := strings.CutPrefix(word, keepsWord); ok {
			w.Keeps = append(w.Keeps, id)
		} else if tag, ok := strings.CutPrefix(word, fileWord); ok {
			if f := strings.SplitN(tag, ".", 5); len(f) >= 4 && w.File == nil { // a later release may add fields
				w.File = &File{f[0], f[1], f[2], f[3]}
			}
		} else if slot, err := strconv.ParseUint(word, 10, 16); err == nil {
			w.Claims = append(w.Claims, int(slot))
		}
	}
	return w
}

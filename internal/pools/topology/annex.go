package topology

import (
	"slices"
	"strconv"
	"strings"
)

// annex is what a marker has beyond the fields that 0.3.0 knows. It follows the incarnation, as words such as id=3f9a. There, it is
// written and saved in one piece with the marker, and 0.3.0 both accepts it and drops it when it takes over. DESIGN.md says why it has no
// key of its own.
type annex struct {
	// id is the identity of the pool, or "" in a marker of 0.3.0.
	id string
	// retired is set if the marker is only the note on a server that has left the pool without keys.
	retired bool

	// The other fields are only set in a durable pool. moves is as in Controller, and the rest as in server.
	moves  moveNames
	lacks  bool
	strays bool // it may have some
	origin uint64
	// emptiedAt and restartedAt are as in Holdings.
	emptiedAt, restartedAt int64
	// awaited is the result of Controller.awaited.
	awaited []string
	// node is a nodeAnnex as a word. It is only set while a marker is encoded or parsed.
	node string
}

// String returns the words of the annex, each with a space before it.
func (a annex) String() string {
	var text strings.Builder
	add := func(present bool, word string) {
		if present {
			text.WriteString(" " + word)
		}
	}
	add(a.id != "", "id="+a.id)
	add(a.retired, "retired")
	add(a.moves.latest() != unnamedMove, "moves="+strings.Join(a.moves, ","))
	add(a.lacks, "lacks")
	add(a.strays, "strays="+strconv.FormatUint(a.origin, 10))
	add(a.emptiedAt != 0, "emptied="+strconv.FormatInt(a.emptiedAt, 10))
	add(a.restartedAt != 0, "restarted="+strconv.FormatInt(a.restartedAt, 10))
	add(len(a.awaited) > 0, "awaited="+strings.Join(a.awaited, ","))
	add(a.node != "", "node="+a.node)
	return text.String()
}

// cutAnnex splits the field incarnation of a marker. It ignores the words of later releases.
func cutAnnex(field string) (incarnation string, a annex) {
	incarnation, words, _ := strings.Cut(field, " ")
	for word := range strings.FieldsSeq(words) {
		name, value, _ := strings.Cut(word, "=")
		switch name {
		case "id":
			a.id = value
		case "node":
			a.node = value
		case "retired":
			a.retired = true
		case "moves":
			names := strings.Split(value, ",")
			a.moves = slices.Clone(names[:min(len(names), maxMoveNames)])
		case "awaited":
			a.awaited = strings.Split(value, ",")
		case "lacks":
			a.lacks = true
		case "emptied":
			a.emptiedAt, _ = strconv.ParseInt(value, 10, 64) // 0 is never
		case "restarted":
			a.restartedAt, _ = strconv.ParseInt(value, 10, 64) // 0 is never
		case "strays":
			a.strays = true
			a.origin, _ = strconv.ParseUint(value, 10, 64) // 0 is the oldest origin
		}
	}
	return incarnation, a
}

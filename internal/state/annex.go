package state

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
)

// Annex has the further fields of a marker. They follow the incarnation, as words such as id=3f9a, which is a frozen spelling: ParseMarker
// refuses unknown fields, but ignores unknown words.
type Annex struct {
	// ID is the identity of the pool, or "" in a marker of 0.3.0.
	ID string
	// Retired is set if the marker is only the note on a server that has left the pool. It has no keys, unless KeepsData is set.
	Retired bool
	// KeepsData is as in Holdings.
	KeepsData bool
	// Routes is as in Declaration.
	Routes RouteHistory
	// Backups is as in Declaration.
	Backups *BackupRecord
	// Processes has hashes of the run ids of a cache's servers. By them, a start tells one that has lost its marker from a stranger.
	Processes []string
	// Newcomers has hashes of their names and addresses, so that a start knows those that are down.
	Newcomers []string

	// The other fields are only set in a durable pool. moves is as in Controller, and the rest as in server.
	Moves  MoveNames
	Lacks  bool
	Strays bool // it may have some
	Origin uint64
	// EmptiedAt and restartedAt are as in Holdings.
	EmptiedAt, RestartedAt int64
	// Allowed is CountingAllowed in a durable pool. Stored markers can lack it.
	Allowed int
	// Awaited has hashes of the names of the nodes that are out, and whose strays an operator has released.
	Awaited []string
	// Pending has the strays that clean spares.
	Pending Pending
	// Copied is set while the server has whole copies of all keys that a move brings, and gets no others. It names the keys that the
	// server has after the switch.
	Copied string
	// node is a nodeAnnex as a word. It is only set while a marker is encoded or parsed.
	node string
}

// String returns the words of the annex, each with a space before it.
func (a Annex) String() string {
	var text strings.Builder
	add := func(present bool, word string) {
		if present {
			text.WriteString(" " + word)
		}
	}
	add(a.ID != "", "id="+a.ID)
	add(a.Retired, "retired")
	add(a.Moves.Latest() != UnnamedMove, "moves="+strings.Join(a.Moves, ","))
	add(a.KeepsData, "keeps")
	add(a.Lacks, "lacks")
	add(a.Strays, "strays="+strconv.FormatUint(a.Origin, 10))
	add(a.EmptiedAt != 0, "emptied="+strconv.FormatInt(a.EmptiedAt, 10))
	add(a.RestartedAt != 0, "restarted="+strconv.FormatInt(a.RestartedAt, 10))
	add(len(a.Awaited) > 0, "awaited="+strings.Join(a.Awaited, ","))
	add(len(a.Pending.Sources) > 0, "from="+strings.Join(a.Pending.Sources, ","))
	add(len(a.Pending.Homes) > 0, "to="+strings.Join(a.Pending.Homes, ","))
	add(a.Copied != "", "copied="+a.Copied)
	add(a.Allowed != 0, "allowed="+strconv.Itoa(a.Allowed))
	add(a.Backups != nil, "backups="+a.Backups.word())
	add(len(a.Routes) > 0, "routes="+a.Routes.word())
	add(len(a.Processes) > 0, "runs="+strings.Join(a.Processes, ","))
	add(len(a.Newcomers) > 0, "new="+strings.Join(a.Newcomers, ","))
	add(a.node != "", "node="+a.node)
	return text.String()
}

// cutAnnex splits the field incarnation of a marker. It ignores the words of later releases.
func cutAnnex(field string) (incarnation string, a Annex) {
	incarnation, words, _ := strings.Cut(field, " ")
	for word := range strings.FieldsSeq(words) {
		name, value, _ := strings.Cut(word, "=")
		switch name {
		case "id":
			a.ID = value
		case "node":
			a.node = value
		case "retired":
			a.Retired = true
		case "moves":
			names := strings.Split(value, ",")
			a.Moves = slices.Clone(names[:min(len(names), MaxMoveNames)])
		case "awaited":
			a.Awaited = strings.Split(value, ",")
		case "runs":
			a.Processes = strings.Split(value, ",")
		case "new":
			a.Newcomers = strings.Split(value, ",")
		case "from":
			a.Pending.Sources = strings.Split(value, ",")
		case "to":
			a.Pending.Homes = strings.Split(value, ",")
		case "backups":
			a.Backups = parseBackupRecord(value)
		case "routes":
			a.Routes = parseRouteHistory(value)
		case "copied":
			a.Copied = value
		case "allowed":
			a.Allowed, _ = strconv.Atoi(value) // ParseMarker refuses what is no number
		case "keeps":
			a.KeepsData = true
		case "lacks":
			a.Lacks = true
		case "emptied":
			a.EmptiedAt, _ = strconv.ParseInt(value, 10, 64) // 0 is never
		case "restarted":
			a.RestartedAt, _ = strconv.ParseInt(value, 10, 64) // 0 is never
		case "strays":
			a.Strays = true
			a.Origin, _ = strconv.ParseUint(value, 10, 64) // 0 is the oldest origin
		}
	}
	return incarnation, a
}

// A durable pool deletes a misplaced key only with a proof that it is a leftover. Each attempt to move gets a name, which all markers have
// before the first key is copied, when no party has strays. A marker is saved with the data. So the marker that a server comes back with
// tells whether its misplaced keys are from this move, and whether it has all that this move left there.

// MoveNames has the name of the latest move, followed by those of earlier ones since which no server has lost keys. It is empty until
// this release has moved keys. Its elements must not be changed.
type MoveNames []string

const (
	// UnnamedMove stands for the latest move in a marker of 0.3.0.
	UnnamedMove = "0"
	// MaxMoveNames limits how many moves a retired server can miss with its leftovers still proven.
	MaxMoveNames = 16
)

func (n MoveNames) Latest() string {
	if len(n) == 0 {
		return UnnamedMove
	}
	return n[0]
}

// All returns the names, with unnamedMove in place of none.
func (n MoveNames) All() []string {
	if len(n) == 0 {
		return []string{UnnamedMove}
	}
	return n
}

func ShortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

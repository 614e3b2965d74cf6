package locate

import (
	"bytes"
	"strings"

	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
)

var (
	sortID   = command.ByName([]byte("sort")).ID()
	sortROID = command.ByName([]byte("sort_ro")).ID()
	copyID   = command.ByName([]byte("copy")).ID()
	moveID   = command.ByName([]byte("move")).ID()
)

// IsSort reports whether a command is SORT or its read-only form.
func IsSort(cmd *command.Command) bool { return cmd.ID() == sortID || cmd.ID() == sortROID }

// OptionError checks SORT, COPY and MOVE. It returns an error if such a command also needs keys at other places, or a
// database that the client cannot use. Otherwise, it returns "". place is the place of the keys that the request names.
func (f Finder) OptionError(cmd *command.Command, args [][]byte, place router.Place) string {
	switch cmd.ID() {
	case sortID, sortROID:
		return f.sortError(args, place)
	case copyID:
		for i := 3; i+1 < len(args); i++ {
			if command.IsWord(args[i], "db") {
				return f.databaseError(cmd, args[i+1], place)
			}
		}
	case moveID:
		return f.databaseError(cmd, args[2], place)
	}
	return ""
}

// The errors for patterns of SORT.
const (
	ErrSortBy  = "ERR BY option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."
	ErrSortGet = "ERR GET option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."
	// ErrSortReserved follows "ERR BY" or "ERR GET".
	ErrSortReserved = " option of SORT denied, because the pattern can match keys that begin with " + Reserved + ", which are reserved for the proxy: put a prefix before the *"
)

// sortError returns an error if the BY or GET pattern of a SORT can match keys at other places, or reserved ones. Otherwise, it
// returns "". place is the place of the sorted key. For other places, a Redis Cluster returns the same errors.
func (f Finder) sortError(args [][]byte, place router.Place) string {
	option, _ := FindPattern(args, func(pattern []byte) bool { return !f.patternStaysAt(place, pattern) })
	switch option {
	case "BY":
		return ErrSortBy
	case "GET":
		return ErrSortGet
	}
	if option, _ = FindPattern(args, patternMayBeReserved); option != "" {
		return "ERR " + option + ErrSortReserved
	}
	return ""
}

// patternMayBeReserved reports whether a pattern of SORT can match one of Ringmain's own keys.
func patternMayBeReserved(pattern []byte) bool {
	prefix, _, hasStar := bytes.Cut(pattern, []byte("*"))
	return hasStar && mayMatchReserved(prefix)
}

// FindPattern returns the first pattern of a SORT for which wanted is true, and its option: BY or GET, or "" if there is none.
func FindPattern(args [][]byte, wanted func(pattern []byte) bool) (option string, pattern []byte) {
	for i := 2; i+1 < len(args); i++ {
		switch arg := args[i]; {
		case command.IsWord(arg, "limit"):
			i += 2
		case command.IsWord(arg, "store"):
			i++
		case command.IsWord(arg, "by"):
			if i++; wanted(args[i]) {
				return "BY", args[i]
			}
		case command.IsWord(arg, "get"):
			if i++; wanted(args[i]) {
				return "GET", args[i]
			}
		}
	}
	return "", nil
}

// patternStaysAt reports whether the given place has all keys that match a BY or GET pattern of SORT. SORT replaces the
// '*' in the pattern with each element of the list, and reads the keys with these names. So the pattern must have a
// complete hash tag before the '*', or only match anchored keys, or the pool must have only one server. Also, all these keys must belong to the same
// pool. If the pattern has no '*', SORT reads no keys.
func (f Finder) patternStaysAt(place router.Place, pattern []byte) bool {
	prefix, _, hasStar := bytes.Cut(pattern, []byte("*"))
	if !hasStar {
		return true
	}
	places := f.Snapshot.AllPlaces(f.Scope)
	together := places.Count == 1 || f.Snapshot.ExtensionsTogether(f.Scope, prefix)
	return !places.OtherPools && together && f.Place(prefix) == place
}

// databaseError checks the number of the database to which COPY or MOVE writes. It returns an error if the client must
// not use this database. It also returns an error if the server that owns the key is out, and the key is therefore in
// a refuge. Otherwise, it returns "".
func (f Finder) databaseError(cmd *command.Command, number []byte, place router.Place) string {
	limit := f.Snapshot.DatabaseLimit(place.Server)
	n, ok := resp.ParseInteger(number)
	switch {
	case place.Rerouted:
		return "ERR " + strings.ToUpper(cmd.Name) + " to a database is not supported while the server of the key is out: the key is in the refuge of another server"
	case place.Database != 0, limit != 0 && ok && n >= int64(limit):
		return resp.TextDatabase
	}
	return ""
}

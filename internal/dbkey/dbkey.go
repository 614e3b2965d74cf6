// Package dbkey names a key together with its database, for places that have a single namespace: a quorum, and the record of a
// server that is out.
//
// A key of database 0 is its own name. All other names have a prefix that is reserved for Ringmain, so they differ from every key
// that a client can use. Quorums store these names, so their form must not change.
package dbkey

import (
	"strconv"
	"strings"
)

const (
	prefix    = "__ringmain:db"
	maxDigits = 10
)

// Text is a key or a name.
type Text interface{ string | []byte }

// Name returns the name of a key in a database. For database 0, it returns key itself.
func Name[T Text](database int, key T) T {
	if database == 0 {
		return key
	}
	return T(prefix + strconv.Itoa(database) + ":" + string(key))
}

// Split is the inverse of Name. Any other text is a key of database 0. key is a slice of name.
func Split[T Text](name T) (database int, key T) {
	if len(name) < len(prefix) || string(name[:len(prefix)]) != prefix {
		return 0, name
	}
	rest := name[len(prefix):]
	digits, _, found := strings.Cut(string(rest[:min(len(rest), maxDigits+1)]), ":")
	database, err := strconv.Atoi(digits)
	if !found || err != nil || database <= 0 || strconv.Itoa(database) != digits {
		return 0, name
	}
	return database, rest[len(digits)+1:]
}

// Key returns the second result of Split.
func Key[T Text](name T) T {
	_, key := Split(name)
	return key
}

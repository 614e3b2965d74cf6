package traits

import (
	"fmt"
	"strings"

	"golang.org/x/mod/semver"
)

// This file has what only a server's release tells. Releases are as in serverinfo.Info.

// newestKnown has the last version of each product whose types a copy by type is known to keep whole.
var newestKnown = map[string]string{"redis": "8.12", "valkey": "9.2"}

// oddPackers has the releases that pack an element of 16,378 bytes one byte shorter than all others. Neither side checks a DUMP or a full
// copy of the other, and the first read of that element ends the server. From fixed on, a product reads both forms of its own.
var oddPackers = []struct{ product, first, fixed string }{
	{"redis", "8.7.240", "8.8.5"}, // release candidates have such numbers
	{"redis", "8.9.240", "8.10.4"},
	{"valkey", "9.1.0", "9.1.3"},
}

// fixOf returns the release that mends one of oddPackers, and "" for any other.
func fixOf(release string) string {
	for _, odd := range oddPackers {
		if isFrom(release, odd.product, odd.first) && !isFrom(release, odd.product, odd.fixed) {
			return odd.product + " " + odd.fixed
		}
	}
	return ""
}

func isFrom(release, product, first string) bool {
	version, isSame := strings.CutPrefix(release, product+" ")
	return isSame && semver.Compare("v"+version, "v"+first) >= 0
}

// Misreads reports whether a release may accept a list, set, hash, sorted set or stream as another one has packed it, and then corrupt it.
func Misreads(reader, writer string) bool { return cureForMisreading(reader, writer) != "" }

// cureForMisreading returns a release to replace the reader with, or "" if it needs none.
func cureForMisreading(reader, writer string) string {
	own, theirs := fixOf(reader), fixOf(writer)
	product, version, _ := strings.Cut(theirs, " ")
	switch {
	case reader == "" || writer == "" || (own == "") == (theirs == ""):
		return ""
	case own != "":
		return own
	case isFrom(reader, product, version):
		return ""
	}
	return theirs
}

// Misreading returns a clause with advice about a reader for which Misreads holds, and otherwise "".
func Misreading(reader, writer string) string {
	cure := cureForMisreading(reader, writer)
	if cure == "" {
		return ""
	}
	return fmt.Sprintf("runs %s, which misreads some values from %s, and then crashes: upgrade it to %s or later", reader, writer, cure)
}

// IsNewerThanKnown reports whether the keys of a release may have parts that only DUMP shows.
func IsNewerThanKnown(release string) bool {
	product, version, _ := strings.Cut(release, " ")
	newest, isListed := newestKnown[product]
	return isListed && compareVersions(version, newest) > 0
}

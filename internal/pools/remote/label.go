package remote

import "strings"

// Label says how a pool with listed servers places keys on one of them, unless it is managed. It ends the names of the connections
// for clients' commands. Releases up to 0.5.0 take it for the version of a pool.
type Label struct {
	// Group is the same for pools that are meant to have the same keys, and Digest if they also place the same ones on this server.
	// Each has LabelDigits hexadecimal digits.
	Group, Digest string
}

// LabelDigits is enough to detect accidental differences.
const LabelDigits = 8

// String returns the text that follows the incarnation in a name. It is "" for the zero Label.
func (l Label) String() string {
	if l == (Label{}) {
		return ""
	}
	return "." + l.Group + "-" + l.Digest
}

// Label returns the zero Label if the name of the connection has none.
func (c *Conn) Label() Label {
	_, rest, ok := c.Process()
	rest, hasDot := strings.CutPrefix(rest, ".")
	group, digest, _ := strings.Cut(rest, "-")
	if !ok || !hasDot || len(group) != LabelDigits || len(digest) != LabelDigits {
		return Label{}
	}
	return Label{group, digest}
}

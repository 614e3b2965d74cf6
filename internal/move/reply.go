package move

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/scan"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// reply is a complete reply in RESP3. Its methods return zero values if it has another type than they expect.
type reply []byte

// text returns a string, or the digits of a number.
func (r reply) text() string {
	if b, ok := resp.Bulk(r); ok {
		return string(b)
	}
	if len(r) > 0 && (r[0] == ':' || r[0] == ',') {
		return string(bytes.TrimSuffix(r[1:], []byte("\r\n")))
	}
	return ""
}

func (r reply) number() int64 {
	n, _ := resp.Integer(r)
	return n
}

// refusal returns the text of an error, or "".
func (r reply) refusal() string {
	text, isError := resp.ErrorText(r)
	if !isError {
		return ""
	}
	cause, _, _ := strings.Cut(string(text), ", with args beginning with") // an unknown command echoes keys and values
	return cause
}

// list returns the elements of an array, or the keys and values of a map.
func (r reply) list() (all []reply) {
	n, rest, _ := resp.Array(r)
	all = slices.Grow(all, min(max(0, n), len(rest)))
	for range n {
		var element []byte
		var err error
		if element, rest, err = resp.Element(rest); err != nil {
			return nil
		}
		all = append(all, element)
	}
	return all
}

func (r reply) texts() (all []string) {
	list := r.list()
	all = slices.Grow(all, len(list))
	for _, element := range list {
		all = append(all, element.text())
	}
	return all
}

// field returns a value of a map.
func (r reply) field(name string) reply {
	all := r.list()
	for i := 0; i+1 < len(all); i += 2 {
		if all[i].text() == name {
			return all[i+1]
		}
	}
	return nil
}

// page parses the reply to SCAN and its relatives. cursor is "" if the reply is invalid.
func (r reply) page() (cursor string, elements []string) {
	elements, cursor, _ = scan.Parse(r)
	return cursor, elements
}

// mustPage is page for the reply to a command. An invalid one stops the link.
func (l *link) mustPage(command string, r reply) (cursor string, elements []string) {
	if cursor, elements = r.page(); cursor == "" {
		l.stop(fmt.Errorf("node %q does not answer %s like Redis", l.Name, command))
	}
	return cursor, elements
}

// Databases returns the numbers of the databases with keys in a reply to INFO, in ascending order, and the number of keys in each. It
// leaves out the refuges.
func Databases(info serverinfo.Info, refuges ...int) (numbers []int, keys []int64) {
	for database := range info.Databases() {
		if !slices.Contains(refuges, database.Number) {
			numbers = append(numbers, database.Number)
			keys = append(keys, max(0, database.Keys))
		}
	}
	return numbers, keys
}

// isAboutPayload reports whether an error of RESTORE says that the server cannot read the value.
func isAboutPayload(refusal string) bool {
	return !servererr.IsDenial(refusal) && (strings.Contains(refusal, "payload") || strings.Contains(refusal, "format") || strings.Contains(refusal, "checksum"))
}

// isPassing reports whether a server's error is about its present state, and not about the command.
func isPassing(refusal string) bool {
	switch servererr.KindOf(refusal) {
	case servererr.Busy, servererr.Loading, servererr.ReadOnly, servererr.CannotSave, servererr.NoReplicas,
		servererr.Moved, servererr.Ask, servererr.TryAgain, servererr.ClusterDown:
		return true
	}
	return false
}

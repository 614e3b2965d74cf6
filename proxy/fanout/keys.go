package fanout

import (
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/resp"
)

// keyList is a list of keys that a server returned.
type keyList struct {
	part   int // index of the server's part
	unread int // the number of keys that have not been read yet
	keys   elements
}

// keyMerger emits the keys of several lists as one array, and leaves out keys that OwnsKey rejects. It goes through the
// lists twice: first it counts the keys, then it emits them. So it needs no copy of large lists.
type keyMerger struct {
	lists   []keyList
	next    int     // index of the list after the current one
	current keyList // the rest of the current list
	count   int     // the number of keys to emit
	counted bool    // count is complete
}

// step continues to count or emit keys, and reports whether the array is complete. units limits the work, as in merger.Step.
func (l *keyMerger) step(cmd *Command, emit func([]byte), units int) (done bool) {
	for {
		for l.current.unread == 0 {
			if !l.nextList(emit) {
				return true
			}
		}
		if units <= 0 {
			return false
		}
		l.current.unread--
		elem := l.current.keys.next()
		units -= 1 + len(elem)/bytesPerUnit
		if key, ok := resp.Bulk(elem); !ok || !cmd.OwnsKey(l.current.part, key) {
			continue
		}
		if l.counted {
			emit(elem)
		} else {
			l.count++
		}
	}
}

// nextList continues with the next list. When all keys have been counted, it emits the header of the array, and returns to
// the first list to emit the keys. When all keys have also been emitted, nextList returns false.
func (l *keyMerger) nextList(emit func([]byte)) bool {
	if l.next == len(l.lists) {
		if l.counted || l.lists == nil {
			return false
		}
		emit(redcon.AppendArray(nil, l.count))
		l.counted, l.next = true, 0
	}
	l.current = l.lists[l.next]
	l.next++
	return true
}

// allKeys returns a keyMerger for the keys of all parts.
func allKeys(parts []Part) keyMerger {
	lists := make([]keyList, len(parts))
	for i := range parts {
		reply := elements{pieces: parts[i].Reply}
		n, _, _ := resp.ArrayHeader(reply.line())
		lists[i] = keyList{i, n, reply}
	}
	return keyMerger{lists: lists}
}

// scanPage emits the beginning of the reply to SCAN, with the client's cursor, and returns a keyMerger for the keys. If the
// server's reply is invalid, scanPage emits an error, and the returned keyMerger emits nothing.
func scanPage(emit func([]byte), cmd *Command, p *Part) keyMerger {
	reply := elements{pieces: p.Reply}
	reply.line()
	digits, ok := resp.Bulk(reply.next())
	serverCursor, err := strconv.ParseUint(string(digits), 10, 64)
	n, _, isArray := resp.ArrayHeader(reply.line())
	if !ok || err != nil || !isArray {
		emit(redcon.AppendError(nil, "ERR node \""+p.Node+"\" sent a reply of the wrong type"))
		return keyMerger{}
	}
	cursor, ok := cmd.Cursors.next(serverCursor)
	if !ok {
		emit(redcon.AppendError(nil, "ERR node \""+p.Node+"\" sent a cursor that is too large to be passed on"))
		return keyMerger{}
	}
	emit(redcon.AppendBulkString(redcon.AppendArray(nil, 2), strconv.FormatUint(cursor, 10)))
	return keyMerger{lists: []keyList{{0, n, reply}}}
}

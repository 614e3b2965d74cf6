package pubsub

import (
	"bytes"
	"strconv"
	"strings"

	"ringmain/proxy/locate"
	"ringmain/resp"
)

// notification is a message that a server has published by itself, about a key or its fields. The slices are parts of the message.
type notification struct {
	database   int
	key, event []byte
}

// notificationKinds has the channels of notifications. After the prefix come the database, "__:" and a name. read finds the key
// and the event in this name and the payload.
var notificationKinds = []struct {
	prefix string
	read   func(name, payload []byte) (key, event []byte)
}{
	{"__keyspace@", func(name, payload []byte) (key, event []byte) { return name, payload }},
	{"__keyevent@", func(name, payload []byte) (key, event []byte) { return payload, name }},
	{"__subkeyspace@", func(name, payload []byte) (key, event []byte) { // KEY and EVENT|FIELDS
		event, _, _ = bytes.Cut(payload, []byte("|"))
		return name, event
	}},
	{"__subkeyevent@", func(name, payload []byte) (key, event []byte) { // EVENT and LENGTH:KEY|FIELDS
		digits, rest, _ := bytes.Cut(payload, []byte(":"))
		length, err := strconv.Atoi(string(digits))
		if err != nil || length < 0 || length > len(rest) {
			return payload, name
		}
		return rest[:length], name
	}},
	{"__subkeyspaceitem@", func(name, payload []byte) (key, event []byte) { // KEY\nFIELD and EVENT; keys with a newline have none
		key, _, _ = bytes.Cut(name, []byte("\n"))
		return key, payload
	}},
	{"__subkeyspaceevent@", func(name, _ []byte) (key, event []byte) { // EVENT|KEY and FIELDS
		event, key, _ = bytes.Cut(name, []byte("|"))
		return key, event
	}},
}

// readNotification parses a message. ok is false unless it is a notification.
func readNotification(p *resp.Published) (n notification, ok bool) {
	if p.Shard || !bytes.HasPrefix(p.Channel, []byte("__")) {
		return n, false
	}
	for _, kind := range notificationKinds {
		rest, found := bytes.CutPrefix(p.Channel, []byte(kind.prefix))
		if !found {
			continue
		}
		digits, name, found := bytes.Cut(rest, []byte("__:"))
		database, err := strconv.Atoi(string(digits))
		if !found || err != nil {
			return n, false
		}
		n.database = database
		n.key, n.event = kind.read(name, p.Payload)
		return n, true
	}
	return n, false
}

// isReserved reports whether the notification is about one of Ringmain's own keys.
func (n *notification) isReserved() bool { return locate.IsReserved(n.key) }

// getsNotifications reports whether notifications can arrive on a topic. For a pattern, it only looks at the literal beginning.
func getsNotifications(t *topic) bool {
	name := t.name
	open := false
	if i := strings.IndexAny(name, `*?[\`); i >= 0 && t.kind == Pattern {
		name = name[:i]
		open = true
	}
	for _, kind := range notificationKinds {
		if strings.HasPrefix(name, kind.prefix) || open && strings.HasPrefix(kind.prefix, name) {
			return t.kind != Shard
		}
	}
	return false
}

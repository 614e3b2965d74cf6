package pubsub

import (
	"github.com/tidwall/redcon"

	"ringmain/proxy/tenant"
	"ringmain/resp"
)

// nameForClient returns a channel or pattern without the account's key_prefix.
func nameForClient(t *tenant.Tenant, kind Kind, name []byte) []byte {
	if t == nil {
		return name
	}
	cut := t.Key
	if kind == Pattern {
		cut = t.Pattern
	}
	name, _ = cut(name)
	return name
}

// appendMessage appends a message to dst, without the account's key_prefix.
func appendMessage(dst []byte, t *tenant.Tenant, protocol int, m *message) []byte {
	parts := make([][]byte, 0, 4)
	switch {
	case m.Pattern != nil:
		parts = append(parts, []byte("pmessage"), nameForClient(t, Pattern, m.Pattern))
	case m.Shard:
		parts = append(parts, []byte("smessage"))
	default:
		parts = append(parts, []byte("message"))
	}
	parts = append(parts, nameForClient(t, Channel, m.Channel), m.Payload)
	b := resp.AppendPush(dst, protocol, len(parts))
	for _, p := range parts {
		b = redcon.AppendBulk(b, p)
	}
	return b
}

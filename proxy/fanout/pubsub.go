package fanout

import (
	"github.com/tidwall/redcon"

	"ringmain/resp"
)

// emitUnion emits the names that the servers have returned, each of them once.
func emitUnion(emit func([]byte), cmd *Command, parts []Part) {
	seen := map[string]bool{}
	var out []byte
	for i := range parts {
		reply := elements{pieces: parts[i].Reply}
		n, _, _ := resp.ArrayHeader(reply.line())
		for range n {
			name, ok := resp.Bulk(reply.next())
			if !ok || seen[string(name)] || !cmd.OwnsKey(i, name) {
				continue
			}
			seen[string(name)] = true
			out = redcon.AppendBulk(out, name)
		}
	}
	emit(redcon.AppendArray(nil, len(seen)))
	emit(out)
}

// emitPatterns emits the number of different patterns. Servers do not name their patterns, and each one has those of all
// proxies, so the highest number counts. The patterns of this process's clients replace its own subscriptions.
func emitPatterns(emit func([]byte), cmd *Command, parts []Part) {
	var others int64
	for i := range parts {
		n, _ := resp.Integer(parts[i].firstChunk())
		others = max(others, n-int64(cmd.OwnPatterns))
	}
	emit(redcon.AppendInt(nil, others+int64(cmd.ClientPatterns)))
}

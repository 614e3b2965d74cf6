package session

import (
	"bytes"

	"github.com/tidwall/redcon"

	"ringmain/proxy/locate"
	"ringmain/resp"
)

// withoutReserved removes Ringmain's own keys from an invalidation. If the invalidation has no other keys, the result
// is empty.
func withoutReserved(push []byte) []byte {
	if !bytes.Contains(push, []byte(locate.Reserved)) {
		return push
	}
	_, rest, _ := resp.Array(push)
	_, list, err := resp.Element(rest)
	n, keys, ok := resp.Array(list)
	if err != nil || !ok {
		return push
	}
	var kept []byte
	count := 0
	for range n {
		element, after, _ := resp.Element(keys)
		if key, _ := resp.Bulk(element); !locate.IsReserved(key) {
			kept = append(kept, element...)
			count++
		}
		keys = after
	}
	if count == 0 {
		return nil
	}
	head := push[:len(push)-len(list)]
	return append(redcon.AppendArray(bytes.Clone(head), count), kept...)
}

package wait

import (
	"strconv"
	"sync"

	"github.com/tidwall/redcon"
	"golang.org/x/mod/semver"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
	"ringmain/router"
)

// This file has what WAIT and WAITAOF need to know about servers: the meaning of their replies, their replication offsets, and
// hash tags for marks.

// anyCommandMarks reports whether, on a server of this version, WAIT covers all writes before the connection's previous
// command. From Redis 7.2 on, only commands that the server replicates count. An unknown version counts as new.
func anyCommandMarks(version string) bool {
	return semver.IsValid("v"+version) && semver.Compare("v"+version, "v7.2.0") < 0
}

// replicasIn returns the number of replicas in a reply to WAIT or WAITAOF. ok is false for an error.
func replicasIn(reply []byte) (n int64, ok bool) {
	if _, numbers, isArray := resp.ArrayHeader(reply); isArray {
		_, reply, _ = resp.Element(numbers)
	}
	return resp.Integer(reply)
}

// atMost lowers the numbers in a reply to WAIT or WAITAOF to limit. It returns errors unchanged.
func atMost(reply []byte, limit int64) []byte {
	if n, ok := resp.Integer(reply); ok {
		return redcon.AppendInt(nil, min(n, limit))
	}
	count, rest, ok := resp.ArrayHeader(reply)
	if !ok {
		return reply
	}
	out := redcon.AppendArray(nil, count)
	for range count {
		var element []byte
		element, rest, _ = resp.Element(rest)
		n, ok := resp.Integer(element)
		if !ok {
			return reply
		}
		out = redcon.AppendInt(out, min(n, limit))
	}
	return out
}

// requestOffsets is the request whose reply readOffsets reads.
var requestOffsets = resp.AppendCommand(nil, "INFO", "replication")

// maxReply is enough for the offsets of several hundred replicas, in bytes.
const maxReply = 64 << 10

// appendPiece collects a reply. It drops the rest of an overlong one, which is then invalid.
func appendPiece(reply, piece []byte) []byte {
	return append(reply, piece[:min(len(piece), maxReply-len(reply))]...)
}

// replicationOffsets are positions in a primary's replication stream, in bytes.
type replicationOffsets struct {
	Primary  int64   // after the latest write
	replicas []int64 // what each online replica has acknowledged
}

// readOffsets reads the reply to requestOffsets. ok is false if it is an error, is invalid, or comes from a replica.
func readOffsets(reply []byte) (o replicationOffsets, ok bool) {
	text, _ := resp.Bulk(reply)
	info := serverinfo.Info(text)
	offset := info.Count("master_repl_offset")
	if offset == serverinfo.Unknown || info.Text("role") != "master" {
		return o, false
	}
	o.Primary = offset
	for _, replica := range info.Replicas() {
		if replica.Online {
			o.replicas = append(o.replicas, replica.Offset)
		}
	}
	return o, true
}

// Reached returns how many replicas have acknowledged everything up to offset.
func (o replicationOffsets) Reached(offset int64) (replicas int64) {
	for _, acknowledged := range o.replicas {
		if acknowledged >= offset {
			replicas++
		}
	}
	return replicas
}

// hashTag returns a tag, with its braces, that puts a key into a hash slot of a Redis Cluster.
func hashTag(hashSlot int) string { return "{" + strconv.Itoa(int(tags()[hashSlot])) + "}" }

// tags has a positive number for each hash slot, whose digits hash to this slot.
var tags = sync.OnceValue(func() *[router.HashSlots]int32 {
	var numbers [router.HashSlots]int32
	var digits []byte
	for n, missing := int32(1), len(numbers); missing > 0; n++ {
		digits = strconv.AppendInt(digits[:0], int64(n), 10)
		if slot := router.HashSlotOf(digits); numbers[slot] == 0 {
			numbers[slot] = n
			missing--
		}
	}
	return &numbers
})

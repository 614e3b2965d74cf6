package backend

import (
	"slices"

	"github.com/tidwall/redcon"
)

// Requirement is a request of RequireExtensible. It can take further arguments while it is staged for the check of the permit, so one
// request serves many later ones of its iteration. The zero value takes none.
type Requirement struct {
	conn     *Conn
	epoch    uint64
	position uint64 // in the queue
	size     uint64 // in bytes
}

// maxShifted limits the bytes of later requests that Extend moves.
const maxShifted = 4 << 10

// RequireExtensible is Require for a request that may get further arguments.
func (c *Conn) RequireExtensible(to Receiver, request []byte, slow bool) Requirement {
	if s := c.server; c.state == ready && s.opt.Permit != nil && s.permitted() {
		c.usePermit() // as the next request will
	}
	position := c.queue.tail
	if c.Require(to, request, slow); c.state != ready || c.queue.tail == position {
		return Requirement{}
	}
	return Requirement{conn: c, epoch: c.epoch, position: position, size: uint64(len(request))}
}

// Extend appends count arguments, which are encoded as bulk strings. If it returns true, the request that is sent next on the connection
// depends on them as after Require. Otherwise, nothing has changed.
func (r *Requirement) Extend(count int, args []byte) bool {
	c := r.conn
	if c == nil || c.state != ready || c.epoch != r.epoch || r.position < c.queue.head || c.staging.withheld {
		return false
	}
	staged := c.staging.bytes
	behind := c.written - c.queue.at(r.position).end
	hasLeft := behind+r.size > uint64(len(staged))
	if hasLeft || behind > maxShifted || r.size+uint64(len(args)) >= maxStagedRequest {
		return false
	}
	end := len(staged) - int(behind)
	start := end - int(r.size)
	words, rest := cutLength(staged[start:end])
	var header [24]byte
	c.staging.bytes = slices.Replace(slices.Insert(staged, end, args...), start, end-len(rest), redcon.AppendArray(header[:0], words+count)...)

	added := len(c.staging.bytes) - len(staged)
	c.server.queuedBound += added
	c.server.stats.Sent += uint64(added)
	c.written += uint64(added)
	r.size += uint64(added)
	for p := r.position; p < c.queue.tail; p++ {
		c.queue.at(p).end += uint64(added)
	}
	return true
}

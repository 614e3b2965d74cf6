package backend

// SendPieces sends one long request. It consists of the bytes in head, followed by the pieces in rest. SendPieces
// copies head, but not the pieces. The pieces in rest must not be empty, and the caller must not use them any more. The
// other parameters are the same as for Send.
func (c *Conn) SendPieces(to Receiver, seq uint64, head []byte, rest [][]byte, mayWrite, slow bool) {
	fails := c.Refusal() != nil || c.state == closing || c.state == stopped
	c.Send(to, seq, head, mayWrite, slow)
	if fails {
		return
	}
	e := c.queue.at(c.queue.tail - 1)
	size := 0
	for _, b := range rest {
		size += len(b)
	}
	c.server.queuedBound += size
	if c.state == ready {
		c.conn.WritePieces(rest)
		c.written += uint64(size)
		c.server.stats.Sent += uint64(size)
		e.end = c.written
		return
	}
	for _, b := range rest {
		c.backlog = append(c.backlog, b...)
	}
	e.end = uint64(len(c.backlog))
}

package backend

// SendPieces sends one long request. It consists of the bytes in head, followed by the pieces in rest. SendPieces
// copies head, but not the pieces. The pieces in rest must not be empty, and the caller must not use them any more. The
// other parameters are the same as for Send.
func (c *Conn) SendPieces(to Receiver, seq uint64, head []byte, rest [][]byte, mayWrite, slow bool) {
	c.submit(&entry{to: to, seq: seq, mayWrite: mayWrite, slow: slow}, head, rest)
}

// writePieces adds pieces to the latest request.
func (c *Conn) writePieces(pieces [][]byte) {
	e := c.queue.at(c.queue.tail - 1)
	if c.state != ready {
		for _, b := range pieces {
			e.end = c.write(b)
		}
		return
	}
	size := 0
	for _, b := range pieces {
		size += len(b)
	}
	c.outputPieces(pieces)
	c.server.queuedBound += size
	c.server.stats.Sent += uint64(size)
	c.written += uint64(size)
	e.end = c.written
}

package backend

// Require sends a request on which the next request depends, without waiting for its reply. If this reply is an error, even a
// late one, the connection is closed before any later reply is passed on. So the request that is sent next only succeeds
// if the server has executed this request first. The Receiver is not called if the connection refuses requests. Set slow as
// for the next request, because the server may send both replies together.
func (c *Conn) Require(to Receiver, request []byte, slow bool) {
	// The other reasons of Refusal can end on another goroutine, between this request and the next.
	if c.failFast == nil && c.server.markedDown == nil {
		c.send(&entry{to: to, slow: slow, required: true, internal: true}, request)
	}
}

// reasonRequired is the reason that errors give after an error in reply to Require.
const reasonRequired = "has refused to record a rerouted key"

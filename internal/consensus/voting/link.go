package voting

// Link sends requests to the servers of a Set. A server is identified by its index in the configuration. A Link is
// only used on the Set's event loop. It calls Set.Connected and Set.Changed when connections to servers change.
type Link interface {
	// Send sends a complete request, and copies its bytes. The Link calls one of the two methods of the Receiver
	// exactly once, within node_timeout, perhaps even before Send returns.
	Send(server int, request []byte, to Receiver)
	// Expect tells the Link to send requests only to the process with the given run id, and not to a process that
	// has replaced this one. "" allows any process.
	Expect(server int, runID string)
	// If requests to a server currently fail, Down returns the reason, such as "is unreachable". Otherwise, it
	// returns "".
	Down(server int) string
}

// Receiver gets the result of a request.
type Receiver interface {
	// Replied gets the complete reply. The reply may be an error. Its bytes are only valid until Replied returns.
	Replied(reply []byte)
	// Failed reports that there is no reply. If sent is true, it is possible that the server executes the request
	// nevertheless. reason is a clause without the name of the server.
	Failed(sent bool, reason string)
}

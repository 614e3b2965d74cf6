package api

import "time"

// The kinds of findings about clients that the last step of a change would refuse.
const (
	// PlainClients use no TLS on a listener with tls.optional.
	PlainClients = "plain_clients"
	// PreviousPassword is about clients that have logged in with what is now only the previous password.
	PreviousPassword = "previous_password"
)

// OutdatedClients are the clients of one such finding.
type OutdatedClients struct {
	// Kind is PlainClients or PreviousPassword.
	Kind string
	// Connected are there now, and Arrived have connected or logged in during the latest Span. A client can be among both.
	Connected, Arrived int
	Span               time.Duration
	// Accounts has the names of their accounts, sorted, and Addresses the host:port of a few clients.
	Accounts, Addresses []string
}

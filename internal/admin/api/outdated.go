package api

// The kinds of findings about clients that the last step of a change would refuse.
const (
	// PlainClients use no TLS on a listener with tls.optional.
	PlainClients = "plain_clients"
	// PreviousPassword is about clients that have logged in with what is now only the previous password.
	PreviousPassword = "previous_password"
)

package metric

// Cut is the reason why the proxy has closed a client's connection.
type Cut uint8

// The reasons for a Cut.
const (
	CutStall           Cut = iota // the client has not read any replies for too long
	CutOutput                     // too many replies were waiting for the client
	CutMemory                     // memory was short, and this client used the most
	CutLostReply                  // the connection to a server was lost in the middle of a reply
	CutProtocol                   // the client has sent an invalid request
	CutHTTP                       // the client uses HTTP or TLS
	CutIdle                       // the client has sent nothing for too long
	CutUnauthenticated            // the client has sent too much before its login, or has taken too long to log in
	CutKilled                     // another client has disconnected this client with CLIENT KILL
	CutTracking                   // the proxy can no longer track keys for the client
	CutAccount                    // the client's account has been removed from the configuration
	CutMessages                   // the client may have missed messages of its subscriptions
	CutServer                     // a server has failed, and the client must not get the error
	CutSwitched                   // the proxy was frozen or cut off, so the client may have followed a Sentinel listener elsewhere
	Cuts               int = iota // the number of reasons
)

var cutNames = [Cuts]string{"stall", "output", "memory", "lost_reply", "protocol", "http", "idle", "unauthenticated", "killed", "tracking", "account",
	"messages", "server", "switched"}

// String returns the value for the label of the metric.
func (c Cut) String() string { return cutNames[c] }

// Refusal is the reason why the proxy has refused a new connection.
type Refusal uint8

// The reasons for a Refusal.
const (
	RefusedMaxClients Refusal = iota // limits.clients has been reached
	RefusedTLS                       // the TLS handshake has failed
	Refusals          int     = iota // the number of reasons
)

var refusalNames = [Refusals]string{"max_clients", "tls"}

// String returns the value for the label of the metric.
func (r Refusal) String() string { return refusalNames[r] }

// Result is the kind of reply that a command got.
type Result uint8

// The results of a command.
const (
	ResultOK          Result = iota // no error
	ResultError                     // an error from a server, or an error from the proxy that Redis would also return
	ResultClusterDown               // CLUSTERDOWN: the command was not executed
	ResultUncertain                 // UNCERTAIN: the command may have been executed
	ResultRefused                   // the proxy does not support the command
	Results           int    = iota // the number of results
)

var resultNames = [Results]string{"ok", "error", "clusterdown", "uncertain", "refused"}

// String returns the value for the label of the metric.
func (r Result) String() string { return resultNames[r] }

// ServerError is the kind of an error between the proxy and a server.
type ServerError uint8

// The kinds of errors.
const (
	ErrorConnect   ServerError = iota // connecting has failed
	ErrorLost                         // a connection was lost
	ErrorDeadline                     // the server has not replied in time
	ErrorHandshake                    // the connection has failed during its setup, for example at AUTH
	ErrorProtocol                     // the server has sent an invalid or unexpected reply
	ServerErrors   int         = iota // the number of kinds
)

var serverErrorNames = [ServerErrors]string{"connect", "lost", "deadline", "handshake", "protocol"}

// String returns the value for the label of the metric.
func (e ServerError) String() string { return serverErrorNames[e] }

// Failure is the cause for which a command failed on a server.
type Failure uint8

// The causes of a Failure.
const (
	FailedUnreachable Failure = iota // no reply: the server is down or late, or the connection was lost
	FailedOOM                        // the server is full
	FailedRefused                    // the server's state forbids the command, as with READONLY
	FailedCommand                    // any other error reply, such as WRONGTYPE
	Failures          int     = iota // the number of causes
)

var failureNames = [Failures]string{"unreachable", "oom", "refused", "command"}

// String returns the value for the label of the metric.
func (f Failure) String() string { return failureNames[f] }

// Mixed is the kind of request that has used keys with different hash tags together.
type Mixed uint8

// The kinds of such requests.
const (
	MixedCommand Mixed = iota
	MixedTransaction
	MixedScript
	MixedFunction
	MixedKinds int = iota // the number of kinds
)

var mixedNames = [MixedKinds]string{"command", "transaction", "script", "function"}

// String returns the value for the label of the metric.
func (m Mixed) String() string { return mixedNames[m] }

// Clients has an event loop's counters for its clients.
type Clients struct {
	Cut [Cuts]uint64
	// Received and Sent are bytes.
	Received, Sent uint64
	// AuthFailures counts logins with a wrong password or an unknown name.
	AuthFailures uint64
	// MixedKeys counts the requests that strict_keys would have refused.
	MixedKeys [MixedKinds]uint64
}

// Add adds the counters of o.
func (c *Clients) Add(o *Clients) {
	addEach(c.Cut[:], o.Cut[:])
	addEach(c.MixedKeys[:], o.MixedKeys[:])
	c.Received += o.Received
	c.Sent += o.Sent
	c.AuthFailures += o.AuthFailures
}

// Commands has an event loop's counters for a group of commands.
type Commands struct {
	Results [Results]uint64
	// Duration is the time from the arrival of a request until its complete reply is in the client's output. It
	// includes the time that the server needs.
	Duration Histogram
}

// Add adds the counters of o.
func (c *Commands) Add(o *Commands) {
	addEach(c.Results[:], o.Results[:])
	c.Duration.Add(&o.Duration)
}

// Lookups counts the keys of clients' GET, GETEX and MGET by whether they had a value.
type Lookups struct{ Hits, Misses uint64 }

// Add adds the counters of o.
func (l *Lookups) Add(o Lookups) {
	l.Hits += o.Hits
	l.Misses += o.Misses
}

// Server has an event loop's counters for a server.
type Server struct {
	Errors [ServerErrors]uint64
	// Reconnects counts new connections that have replaced lost ones.
	Reconnects uint64
	// Received and Sent are bytes.
	Received, Sent uint64
	// Duration is the time from sending a request until its complete reply has arrived.
	Duration Histogram
	// Replies is the server's own part of Duration: without the time for which replies were held, and without reads from its Replicas.
	Replies  Histogram
	Replicas Replicas
	Hedges   Hedges
	// Failed counts commands, whereas Errors counts events of connections.
	Failed [Failures]uint64
	Waited Waited
	// Lookups includes those that replicas and the near cache have answered.
	Lookups Lookups
}

// Add adds the counters of o.
func (s *Server) Add(o *Server) {
	addEach(s.Errors[:], o.Errors[:])
	addEach(s.Failed[:], o.Failed[:])
	s.Reconnects += o.Reconnects
	s.Received += o.Received
	s.Sent += o.Sent
	s.Duration.Add(&o.Duration)
	s.Replies.Add(&o.Replies)
	for i := range o.Replicas {
		s.Replicas.Add(o.Replicas[i].Address, &o.Replicas[i].Delay)
	}
	s.Hedges.Add(&o.Hedges)
	s.Waited.Add(&o.Waited)
	s.Lookups.Add(o.Lookups)
}

// Hedges has an event loop's counters for the late reads of a server. A read is late if the server takes unusually long
// to reply.
type Hedges struct {
	// On is set if late reads are also sent to another server.
	On bool
	// Sent counts the late reads that were also sent to another server. Won counts the late reads to which this other
	// server replied first.
	Sent, Won uint64
	// Refused counts the late reads that were not sent to another server, because Ringmain had already sent too many
	// reads twice (see the type budget in package replica).
	Refused uint64
}

// Add adds the counters of o.
func (h *Hedges) Add(o *Hedges) {
	h.On = h.On || o.On
	h.Sent += o.Sent
	h.Won += o.Won
	h.Refused += o.Refused
}

// addEach adds each element of more to the same element of sum.
func addEach(sum, more []uint64) {
	for i, n := range more {
		sum[i] += n
	}
}

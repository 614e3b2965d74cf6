package backend

import (
	"bytes"
	"cmp"
	"net"
	"strconv"

	"ringmain/internal/servererr"
)

// Redirect says why a node of a Redis Cluster did not execute a command, and what to do.
type Redirect struct {
	Kind RedirectKind
	// HashSlot and Address are only set for Moved and Ask. HashSlot is the hash slot of the keys, and Address is the
	// host:port of the node that can execute the command. The host is "?" if it is not known.
	HashSlot int
	Address  string
	// Scattered is only set for Later. It means that the nodes would execute the command for each of its keys alone.
	Scattered bool
}

// RedirectKind says what to do with a redirected command.
type RedirectKind uint8

const (
	// Moved means that the node at Address owns the hash slot.
	Moved RedirectKind = iota
	// Ask means that the hash slot is moving to the node at Address. The present owner of the hash slot does not have the
	// key. Only this command must be sent to Address. Other commands for the hash slot still go to the present owner.
	Ask
	// Later means that the same node may soon be able to execute the command. At the moment, the keys of the command
	// are moving to another node, or the cluster is electing a new primary.
	Later
)

// RedirectCode is the code of the error with which a node has redirected or delayed a command.
type RedirectCode uint8

// The codes that nodes use.
const (
	CodeMoved       RedirectCode = iota // another node owns the hash slot
	CodeAsk                             // the hash slot is moving, and the key is already on another node
	CodeTryAgain                        // the hash slot is moving, and the keys of the command are on two nodes
	CodeClusterDown                     // the hash slot has no primary at the moment
	RedirectCodes   int          = iota // the number of codes
)

var redirectCodes = [RedirectCodes]string{"moved", "ask", "tryagain", "clusterdown"}

// String returns the code in lower case, as metrics show it.
func (c RedirectCode) String() string { return redirectCodes[c] }

// maxRedirect limits the length of a redirect, in bytes.
const maxRedirect = 512

// RedirectFailure returns the Failure for a redirect from a node of a Redis Cluster, and reports the redirect to
// Options.Redirected. If reply is any other error, the result is nil. A Conn calls it for all errors except those in reply
// to a script: there, the Receiver calls it once it knows that the script has not run.
func (c *Conn) RedirectFailure(reply []byte) *Failure {
	s := c.server
	words := bytes.Fields(reply[1:])
	if len(words) == 0 {
		return nil
	}
	var r *Redirect
	var code RedirectCode
	switch servererr.KindOf(words[0]) {
	case servererr.Moved:
		r, code = s.readRedirect(Moved, words), CodeMoved
	case servererr.Ask:
		r, code = s.readRedirect(Ask, words), CodeAsk
	case servererr.TryAgain:
		r, code = &Redirect{Kind: Later, Scattered: true}, CodeTryAgain
	case servererr.ClusterDown:
		r, code = &Redirect{Kind: Later}, CodeClusterDown
	}
	if r == nil {
		return nil
	}
	if s.opt.Redirected != nil {
		s.opt.Redirected(code)
	}
	f := s.failure("has not executed the command, because its keys are moving to another node: try again")
	if r.Kind == Later {
		f.Text = string(bytes.TrimSpace(reply[1:]))
	}
	f.Redirect = r
	return f
}

// readRedirect reads the words of a redirect to another node, such as `MOVED 866 10.0.0.1:6379`. If the words are
// invalid, it returns nil.
func (s *Server) readRedirect(kind RedirectKind, words [][]byte) *Redirect {
	if len(words) != 3 {
		return nil
	}
	slot, err := strconv.ParseUint(string(words[1]), 10, 14)
	host, port, ok := cutPort(string(words[2]))
	if err != nil || !ok {
		return nil
	}
	address := net.JoinHostPort(host, port)
	switch {
	case (host == "" || host == "?") && s.opt.Target != nil:
		address = cmp.Or(s.opt.Target(s.address, kind == Ask, int(slot), host, port), "?:"+port)
	case host == "":
		host, _, _ = net.SplitHostPort(s.address)
		address = net.JoinHostPort(host, port)
	}
	return &Redirect{Kind: kind, HashSlot: int(slot), Address: address}
}

// cutPort splits an address into host and port. In addresses from nodes, IPv6 addresses have no brackets.
func cutPort(address string) (host, port string, ok bool) {
	i := bytes.LastIndexByte([]byte(address), ':')
	if i < 0 {
		return "", "", false
	}
	_, err := strconv.ParseUint(address[i+1:], 10, 16)
	return address[:i], address[i+1:], err == nil
}

// joinError collects the pieces of an error. With the last piece, it returns the whole error. Before that, it
// returns nil.
func (c *Conn) joinError(b []byte, last bool) []byte {
	if last && len(c.errorStart) == 0 {
		return b
	}
	c.errorStart = append(c.errorStart, b[:min(len(b), maxRedirect-len(c.errorStart))]...)
	if !last {
		return nil
	}
	b = c.errorStart
	c.errorStart = nil
	if !bytes.HasSuffix(b, crlf) { // b is only the beginning of a long error; clients get no more than this
		b = append(b[:len(b)-len(crlf)], crlf...)
	}
	return b
}

var crlf = []byte("\r\n")

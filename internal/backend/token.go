package backend

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"time"
)

// Replies carry no number, so a server that answers one command twice, in part or not at all shifts all later replies to other
// clients. Therefore a *token* follows each unusual request: a text that the server echoes, and that no client knows. This file
// sends the tokens, and inspection.go looks for their echoes.

// tokenPrefix begins each token. It is in upper case, because some servers echo unknown commands that way.
var tokenPrefix = []byte("RINGMAIN-" + rand.Text()[:11])

// A token is tokenPrefix and eight hexadecimal digits, 28 bytes in all. These are the beginnings of the requests that carry one.
const (
	tokenDigits = 8
	// pingToken needs no permission that Ringmain does not need anyway. But a server refuses PING while it loads its data, runs a
	// long script or cannot save.
	pingToken = "*2\r\n$4\r\nPING\r\n$28\r\n"
	// sureToken is an unknown command, whose error a server sends in any state and to any account. It is the second choice,
	// because servers count their errors.
	sureToken = "*1\r\n$28\r\n"
)

// sureTokensFor is how long a Server uses sureToken after its server has refused pingToken.
const sureTokensFor = 10 * time.Second

// token is a token whose echo has not arrived. It covers the pending requests with the positions from first to last: a single
// request, or a transaction, where the server would only queue a token.
type token struct {
	first, last uint64
	open        bool // EXEC has not been sent yet, so last is not known
	// names has the names of the unusual commands, as far as they fit. Arguments can be secret.
	names    [46]byte
	namesLen uint8
}

// addName records the name of a request's command.
func (t *token) addName(request []byte) {
	words := wordsOf(request)
	n := int(t.namesLen)
	if n > 0 {
		n += copy(t.names[n:], " ")
	}
	n += copy(t.names[n:], words.next())
	t.namesLen = uint8(n)
}

// appendDigits appends the part of the token that tells it from the others of its connection.
func (t *token) appendDigits(dst []byte) []byte {
	var number [tokenDigits / 2]byte
	binary.BigEndian.PutUint32(number[:], uint32(t.last))
	return hex.AppendEncode(dst, number[:])
}

// tokens has the tokens of a connection, in the order in which they were sent.
type tokens struct {
	all  []token
	done int // the number of elements at the beginning of all that are no longer needed
}

func (l *tokens) len() int { return len(l.all) - l.done }

// at returns a token; the oldest has the index 0. The pointer is valid until the next call of add.
func (l *tokens) at(i int) *token { return &l.all[l.done+i] }

func (l *tokens) add(first uint64) *token {
	if l.done > 0 && l.done >= l.len() {
		l.all = l.all[:copy(l.all, l.all[l.done:])]
		l.done = 0
	}
	l.all = append(l.all, token{first: first})
	return &l.all[len(l.all)-1]
}

func (l *tokens) dropOldest() {
	l.done++
	if l.len() == 0 && cap(l.all) > 4096 {
		*l = tokens{} // release the memory after a burst
	}
}

// follow is called after a request that is not plain was sent. It sends a token, unless the request is within a transaction.
func (c *Conn) follow(f form, request []byte) {
	if c.pubSub != nil && !isLogin(request) {
		return // the replies to subscriptions name their channels, and a subscriber in RESP2 echoes nothing in the usual way
	}
	var t *token
	if n := c.tokens.len(); n > 0 && c.tokens.at(n-1).open {
		t = c.tokens.at(n - 1)
	} else {
		t = c.tokens.add(c.queue.tail - 1)
	}
	t.addName(request)
	t.open = f == formMulti || t.open && f != formExec
	if !t.open {
		c.sendToken(t, c.refusesPing())
	}
}

func isLogin(request []byte) bool {
	words := wordsOf(request)
	return string(words.next()) == "AUTH"
}

// refusesPing reports whether the server is likely to refuse pingToken. The control connection is for a server that runs a long
// script.
func (c *Conn) refusesPing() bool {
	s := c.server
	return c.control || c.pubSub != nil || s.opt.Facts.lacks.ping.Load() || s.loop.Elapsed() < s.sureTokensUntil
}

// sendToken sends t right after the latest request.
func (c *Conn) sendToken(t *token, sure bool) {
	s := c.server
	t.last = c.queue.tail - 1
	beginning := pingToken
	if sure {
		beginning = sureToken
	}
	b := append(s.tokenBuffer[:0], beginning...)
	b = append(b, tokenPrefix...)
	b = t.appendDigits(b)
	c.write(append(b, crlf...))
}

// sendSureToken sends a token that the server cannot refuse, behind all pending requests.
func (c *Conn) sendSureToken() {
	if c.enqueue(&entry{to: discard{}, internal: true}, ping) {
		c.sendToken(c.tokens.add(c.queue.tail-1), true)
	}
}

// transaction keeps the requests from MULTI to EXEC together. The result of Conn.Refusal can change on another goroutine, but a
// MULTI without its EXEC would queue other clients' commands.
type transaction struct {
	open    bool
	refusal *Failure // for all requests of the transaction; nil if they are sent
}

// refusalOf returns the error for a request that must not be sent, or nil.
func (c *Conn) refusalOf(f form) *Failure {
	refusal := c.transaction.refusal
	if !c.transaction.open {
		refusal = c.Refusal()
	}
	switch f {
	case formMulti:
		c.transaction = transaction{open: true, refusal: refusal}
	case formExec:
		c.transaction = transaction{}
	}
	return refusal
}

package zookeeper

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

const (
	// sessionTimeout is the timeout that Ringmain proposes for a session. ZooKeeper may choose a different timeout. If a
	// connection sends no request for longer than the timeout, ZooKeeper closes it.
	sessionTimeout = 10 * time.Second
	// maxAnswer limits the size of an answer, in bytes.
	maxAnswer = 8 << 20
	// loginNumber is the number of a login request. The other requests on a connection have the numbers 1, 2, 3 and so
	// on.
	loginNumber = -4
)

// conn is a connection to a ZooKeeper server, with a session of its own. Only one goroutine at a time may use it.
type conn struct {
	net.Conn
	in       *bufio.Reader
	address  string        // of the server
	password string        // password of the login
	sent     int32         // number of requests sent so far, without the login
	maxIdle  time.Duration // how long the connection may be unused: half the timeout that ZooKeeper has chosen
	expires  time.Time     // maxIdle after the last answer; the connection must not be used after this time
}

// begin starts the session, and logs in if there is a username.
func (c *conn) begin(ctx context.Context, username string) error {
	// The first message begins with the version of the protocol, the latest transaction that the client knows, and the
	// timeout. Then come the ID and the password of an earlier session that the client wants to continue. They are
	// zero, because this is a new session. The last value says whether a read-only server is sufficient.
	const noSession, passwordSize = 0, 16
	hello := message{}.int(0).long(0).int(int32(sessionTimeout / time.Millisecond)).long(noSession).text(string(make([]byte, passwordSize))).bool(false)
	return c.callWithin(ctx, func() error {
		if _, err := c.Write(hello.frame()); err != nil {
			return err
		}
		a, err := c.receive()
		if err != nil {
			return err
		}
		a.int()
		c.maxIdle = time.Duration(a.int()) * time.Millisecond / 2
		if a.failed || c.maxIdle <= 0 {
			return errAnswer
		}
		if username == "" {
			return nil
		}
		login := message{}.int(loginNumber).int(opLogin).int(0).text("digest").text(username + ":" + c.password)
		if _, err := c.Write(login.frame()); err != nil {
			return err
		}
		a, err = c.answerTo(loginNumber)
		if err == nil && a.outcome != done {
			err = fmt.Errorf("the login is refused: %v", a.outcome)
		}
		return err
	})
}

// callWithin calls f, and returns the error of f. If ctx ends before f returns, all reads and writes on this connection
// fail.
func (c *conn) callWithin(ctx context.Context, f func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	err := f()
	if !stop() {
		return context.Cause(ctx)
	}
	c.expires = time.Now().Add(c.maxIdle)
	return err
}

// ask sends several requests together. ZooKeeper executes them in the order of the arguments. After an error, the caller
// must close the connection.
func (c *conn) ask(ctx context.Context, requests ...operation) (answers []answer, err error) {
	var m message
	first := c.sent + 1
	for _, r := range requests {
		c.sent++
		m = m.add(message{}.int(c.sent).int(r.code).add(r.body).frame())
	}
	err = c.callWithin(ctx, func() error {
		if _, err := c.Write(m); err != nil {
			return err
		}
		for i := range requests {
			a, err := c.answerTo(first + int32(i))
			if err != nil {
				return err
			}
			answers = append(answers, a)
		}
		return nil
	})
	return answers, err
}

// transact executes the operations in one transaction: either all of them take effect, or none.
func (c *conn) transact(ctx context.Context, operations ...operation) (outcome, error) {
	answers, err := c.ask(ctx, transaction(operations...))
	if err != nil {
		return 0, err
	}
	a := &answers[0]
	if a.outcome != done {
		return a.outcome, nil
	}
	o := a.ofTransaction()
	switch {
	case a.failed:
		return 0, errAnswer
	case !o.concernsNodes():
		return 0, fmt.Errorf("the transaction failed: %v", o)
	}
	return o, nil
}

// answerTo reads the answer to the request with the given number.
func (c *conn) answerTo(number int32) (answer, error) {
	a, err := c.receive()
	if err != nil {
		return a, err
	}
	have := a.int()
	a.take(8) // the number of the latest transaction
	a.outcome = outcome(a.int())
	switch {
	case a.failed || have != number:
		return a, errAnswer
	case !a.concernsNodes():
		return a, fmt.Errorf("the request failed: %v", a.outcome)
	}
	return a, nil
}

func (c *conn) receive() (answer, error) {
	var head [4]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return answer{}, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxAnswer {
		return answer{}, errAnswer
	}
	a := answer{rest: make([]byte, size)}
	_, err := io.ReadFull(c.in, a.rest)
	return a, err
}

// end ends the session and closes the connection, without waiting for an answer.
func (c *conn) end() {
	_ = c.SetDeadline(time.Now().Add(100 * time.Millisecond))
	_, _ = c.Write(message{}.int(c.sent + 1).int(opEnd).frame())
	_ = c.Close()
}

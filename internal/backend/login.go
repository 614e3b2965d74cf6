package backend

import (
	"errors"
	"slices"
	"time"

	"ringmain/internal/servererr"
)

// If the server has rejected all known passwords, Ringmain looks for a new password at intervals of passwordInterval. This
// is long enough to read the password's file again.
const passwordInterval = 50 * time.Millisecond

// login is the state of the login in a handshake.
type login struct {
	tried    []string // passwords
	current  string   // the password of a ready connection
	ignored  int      // how many replies to the previous attempt have not arrived yet; Ringmain ignores these replies
	rejected bool     // the server has rejected all passwords
}

// isRejection reports whether err means that the server has rejected the login, or that it requires one.
func isRejection(err error) bool {
	var refusal *handshakeError
	if !errors.As(err, &refusal) {
		return false
	}
	kind := servererr.KindOf(refusal.text)
	return kind.RejectsPassword() || kind == servererr.NeedsPassword
}

// retryLogin logs in on the same connection with another password. If no other password is known yet, it tries again after
// passwordInterval, because the file with the password may be changing at this moment. In the meantime, requests stay in
// c.backlog. If retryLogin returns false, it will not try again, and the handshake has failed with err.
func (c *Conn) retryLogin(err error) bool {
	h, next := &c.handshake, c.account().NextPassword
	if next == nil {
		return false
	}
	h.login.ignored = len(h.steps) - h.next
	if password, ok := next(h.login.tried); ok {
		c.logIn(password)
		return true
	}
	h.login.rejected = true
	if c.failFast != nil { // give up, because requests fail at once, and none of them waits for this connection
		return false
	}
	c.retryLoginLater(err)
	return true
}

// retryLoginLater waits for passwordInterval. Then it logs in again if Ringmain now knows another password. If not, the
// handshake has failed with err.
func (c *Conn) retryLoginLater(err error) {
	conn, next := c.conn, c.account().NextPassword
	c.server.loop.After(passwordInterval, func() {
		if c.state != handshaking || c.conn != conn {
			return
		}
		login := &c.handshake.login
		if password, ok := next(login.tried); ok {
			login.rejected = false
			c.logIn(password)
			return
		}
		c.failHandshake(err)
	})
}

// dialWithPassword connects at the given time (in the loop's Elapsed time). It connects earlier if it finds a new password
// before this time.
func (c *Conn) dialWithPassword(at time.Duration) {
	s := c.server
	wait := at - s.loop.Elapsed()
	if wait <= 0 || !slices.Contains(c.handshake.login.tried, s.password()) {
		c.dial()
		return
	}
	c.redial = s.loop.After(min(wait, passwordInterval), func() { c.dialWithPassword(at) })
}

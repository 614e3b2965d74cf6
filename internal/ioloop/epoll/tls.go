//go:build linux

package epoll

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// When maxEncrypted bytes of output are encrypted, the loop encrypts no more until the kernel has accepted these bytes.
const maxEncrypted = 64 << 10

// TLS sends some messages of its own, such as answers to requests for new keys. maxOwn limits the size of such messages
// that wait to be sent, in bytes. Without this limit, a peer could use up memory by sending many requests without reading
// the answers.
const maxOwn = 16 << 10

var errOwn = errors.New("the peer does not read the answers to its TLS requests")

// session is the TLS state of a connection. The handshake runs on a separate goroutine, because it
// blocks and its calculations take long. After the handshake, the session belongs to the loop, and
// its methods do not block.
type session struct {
	*tls.Conn
	wire     wire
	plain    driver.Output // output that is not encrypted yet
	notified bool          // close_notify is in the connection's output
	// encrypted is how many bytes of the handler's output the loop has encrypted. This is their size before encryption.
	// sent is how many encrypted bytes the kernel has accepted. Whenever the connection's output is empty, both numbers
	// start again at 0.
	encrypted, sent int
}

// unsent returns the result of Buffered: how many bytes of the handler's output are certainly unsent. This includes
// everything in s.plain, which is not encrypted yet.
//
// For the encrypted part, unsent returns a minimum. The kernel has accepted s.sent encrypted bytes. Encryption makes data
// longer, so these are at most s.sent bytes of the handler's output, and at least s.encrypted-s.sent bytes are unsent.
func (s *session) unsent(out *driver.Output) int {
	unsentEncrypted := max(0, s.encrypted-s.sent)
	if unsentEncrypted == 0 && s.encrypted > 0 && out.Size() > s.wire.ownBytes {
		unsentEncrypted = 1 // the end of the last TLS record is not sent yet, so the peer cannot decrypt this record
	}
	return unsentEncrypted + s.plain.Size()
}

// countSent records that the kernel has accepted n bytes of the output.
func (s *session) countSent(n int, out *driver.Output) {
	s.sent += n
	if out.Size() == 0 {
		s.encrypted, s.sent, s.wire.ownBytes = 0, 0, 0
	}
}

// wire is the net.Conn that crypto/tls uses. crypto/tls reads encrypted input from it, and writes encrypted output to it.
type wire struct {
	socket *os.File // during the handshake, reads and writes go to this socket and block
	// interrupt is also this socket, but it never changes, because crypto/tls can call Close even after the handshake has returned.
	interrupt *os.File
	// After the handshake, reads and writes use the following fields:
	in      []byte // input that the loop has read
	eof     bool
	out     *driver.Output // the connection's output
	buffers *driver.Buffers
	// ownBytes is the number of bytes in the connection's output that belong to TLS's own messages. encrypting is set while
	// the loop encrypts the handler's output. Everything that crypto/tls writes at other times belongs to these messages.
	ownBytes   int
	encrypting bool
}

// noInput is the error for crypto/tls when there is no more input. It looks like a timeout, because
// crypto/tls can continue after a timeout.
type noInput struct{}

func (noInput) Error() string   { return "no more input for the moment" }
func (noInput) Timeout() bool   { return true }
func (noInput) Temporary() bool { return true }

// Read returns encrypted input. After the handshake, it does not block, and the error is noInput
// when everything has been read.
func (w *wire) Read(b []byte) (int, error) {
	switch {
	case w.socket != nil:
		return w.socket.Read(b)
	case len(w.in) > 0:
		n := copy(b, w.in)
		w.in = w.in[n:]
		return n, nil
	case w.eof:
		return 0, io.EOF
	}
	return 0, noInput{}
}

// Write sends encrypted output. After the handshake, it only appends to the connection's output.
func (w *wire) Write(b []byte) (int, error) {
	if w.socket != nil {
		return w.socket.Write(b)
	}
	w.out.Append(w.buffers, b)
	if !w.encrypting {
		w.ownBytes += len(b)
	}
	return len(b), nil
}

// Close is called by crypto/tls if the context ends during the handshake. After the handshake, it
// does nothing, because the loop closes connections itself.
func (w *wire) Close() error {
	_ = w.interrupt.Close() // an error only says that the handshake has closed the file
	return nil
}

func (w *wire) LocalAddr() net.Addr                { return &net.TCPAddr{} }
func (w *wire) RemoteAddr() net.Addr               { return &net.TCPAddr{} }
func (w *wire) SetDeadline(time.Time) error        { return nil }
func (w *wire) SetReadDeadline(time.Time) error    { return nil }
func (w *wire) SetWriteDeadline(t time.Time) error { return nil }

// duplicate returns a second descriptor of the socket fd. Another goroutine can use the second descriptor for blocking
// calls. That goroutine cannot use fd itself: the loop may close fd in the meantime, and the kernel may then use the same
// number for another file.
func duplicate(fd int) (*os.File, error) {
	second, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("dup: %w", err)
	}
	return os.NewFile(uintptr(second), "socket"), nil
}

// handshake performs a TLS handshake and closes the file. It blocks, but only until ctx ends. role
// is tls.Client or tls.Server.
func handshake(ctx context.Context, file *os.File, cfg *tls.Config, role func(net.Conn, *tls.Config) *tls.Conn) (*session, error) {
	s := &session{wire: wire{socket: file, interrupt: file}}
	defer func() { _ = file.Close(); s.wire.socket = nil }()
	s.Conn = role(&s.wire, cfg)
	if err := s.HandshakeContext(ctx); err != nil {
		driver.RefuseTLS(socket{file}, err)
		return nil, reason(err)
	}
	return s, nil
}

// socket implements driver.HalfCloser for the file of a socket.
type socket struct{ *os.File }

// CloseWrite closes the socket for writing.
func (s socket) CloseWrite() error {
	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_WR) })
}

// reason removes the file name from errors of reads and writes, because sockets have no meaningful name.
func reason(err error) error {
	var failed *fs.PathError
	if errors.As(err, &failed) {
		return failed.Err
	}
	return err
}

// attach connects the session to a connection of the loop. If input has already arrived together with the end of the
// handshake, attach keeps it for the handler.
func (s *session) attach(c *conn) {
	s.wire.out, s.wire.buffers = &c.out, &c.l.buffers
	plain, err := c.decrypt(nil)
	if len(plain) > 0 {
		c.keep(plain)
	}
	switch err {
	case nil:
	case io.EOF:
		c.eof = true
	default:
		c.closeWith(err)
	}
}

// decrypt decrypts b, together with earlier input that was incomplete. The result is valid until decrypt is called again
// for any connection of the loop.
func (c *conn) decrypt(b []byte) (plain []byte, err error) {
	l, s := c.l, c.tls
	if l.plainBuf == nil {
		l.plainBuf = make([]byte, 2*driver.MinInput)
	}
	s.wire.in = b
	n := 0
	for {
		if n == len(l.plainBuf) {
			l.plainBuf = append(l.plainBuf, make([]byte, driver.MinInput)...)
		}
		m, err := s.Read(l.plainBuf[n:])
		n += m
		if err == nil {
			continue
		}
		s.wire.in = nil
		if c.out.Size() > 0 {
			c.queueSend() // TLS has written a message of its own
		}
		if errors.As(err, new(noInput)) {
			err = nil
		}
		if err == nil && s.wire.ownBytes > maxOwn {
			err = errOwn
		}
		return l.plainBuf[:n], err
	}
}

// readTLS reads once, and delivers the decrypted input.
func (c *conn) readTLS() {
	b := c.inputArea(min(c.readSize(), driver.MinInput))
	n, errno := read(c.fd, b)
	switch {
	case errno == unix.EAGAIN:
		return
	case errno != 0:
		c.broken(errno)
		c.endInput()
		return
	case n == 0:
		c.tls.wire.eof = true
	}
	plain, err := c.decrypt(b[:n])
	if len(plain) > 0 {
		c.receive(plain)
	}
	switch {
	case c.state >= closing || err == nil:
	case err == io.EOF:
		c.endInput()
	case c.state == open && c.tls.wire.eof: // the input ends within a record
		c.broken(err)
		c.endInput()
	case c.state == open:
		c.closeWith(err)
	}
}

// receive delivers the kept input, if there is any, and then b.
func (c *conn) receive(b []byte) {
	if c.Kept() > 0 {
		c.keep(b)
		c.deliver()
		return
	}
	if used := c.data(b); used < len(b) && c.state == open {
		c.keep(b[used:])
	}
	c.afterData()
}

// keep appends b to the kept input.
func (c *conn) keep(b []byte) {
	switch {
	case c.in == nil:
		c.in = c.l.buffers.Get(len(b))
	case cap(c.in)-len(c.in) < len(b):
		c.growInput(len(b))
	}
	c.in = append(c.in, b...)
}

// encrypt encrypts the output in c.tls.plain, and moves it to the connection's output. After CloseAfterFlush, it adds
// close_notify at the end.
func (c *conn) encrypt() {
	s := c.tls
	s.wire.encrypting = true
	for s.plain.Size() > 0 && c.out.Size() < maxEncrypted {
		b := s.plain.First()
		n, err := s.Write(b)
		if err != nil {
			c.closeWith(err)
			return
		}
		s.encrypted += n
		s.plain.Drop(&c.l.buffers, n)
	}
	s.wire.encrypting = false
	if c.state == flushing && s.plain.Size() == 0 && !s.notified {
		s.notified = true
		_ = s.CloseWrite() // only writes close_notify
	}
}

// startHandshake starts the TLS handshake of a connection to a server. epoll ignores the socket
// until the handshake is done. The timeout of Dial still applies.
func (c *conn) startHandshake() {
	file, err := duplicate(c.fd)
	if err != nil {
		c.closeWith(err)
		return
	}
	if err := c.l.control(unix.EPOLL_CTL_DEL, c.fd, 0); err != nil {
		_ = file.Close()
		c.closeWith(err)
		return
	}
	c.state, c.interest = handshaking, 0
	ctx, cancel := context.WithCancel(c.l.ctx)
	c.cancel = cancel
	c.l.work.Go(func() {
		s, err := handshake(ctx, file, c.secure(), tls.Client)
		c.l.mustPost(func() { c.handshakeDone(s, err) })
	})
}

// handshakeDone handles the result of startHandshake.
func (c *conn) handshakeDone(s *session, err error) {
	if c.state != handshaking {
		return
	}
	switch {
	case c.l.ctx.Err() != nil:
		err = ioloop.ErrAborted
	case err != nil:
		err = fmt.Errorf("%w: %w", ioloop.ErrTLS, err)
	default:
		err = c.l.control(unix.EPOLL_CTL_ADD, c.fd, unix.EPOLLIN)
	}
	if err != nil {
		c.closeWith(err)
		return
	}
	c.interest = unix.EPOLLIN
	c.tls = s
	c.cancel() // releases the context, which would otherwise stay in memory until the loop ends
	c.cancel, c.secure = nil, nil
	c.stopDialTimer()
	c.opened()
}

// Handshake performs the TLS handshake as the server. It blocks, but only until ctx ends, so it
// must not be called on a loop. Call Attach or Refuse afterwards. If there is an error, the
// connection is closed and must not be used any more.
func (a *Accepted) Handshake(ctx context.Context, cfg *tls.Config) error {
	file, err := duplicate(a.fd)
	var s *session
	if err == nil {
		s, err = handshake(ctx, file, cfg, tls.Server)
	}
	if err != nil {
		_ = unix.Close(a.fd)
		return err
	}
	a.tls = s
	return nil
}

// encryptFinal encrypts text and close_notify, for a connection that is refused.
func (s *session) encryptFinal(text []byte) []byte {
	out := &driver.Output{}
	s.wire.out, s.wire.buffers = out, &driver.Buffers{}
	_, _ = s.Write(text)
	_ = s.CloseWrite()
	return out.First() // the text is short, so there is only one chunk
}

package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// serverSettings has a port and a password to fill in. With these settings, a server needs no file, not even as a replica.
const serverSettings = `bind 127.0.0.1
port %d
requirepass %s
save ""
appendonly no
repl-diskless-sync yes
repl-diskless-sync-delay 0
repl-diskless-load swapdb
`

// server is a running server program.
type server struct {
	address string
	folder  string // its working directory
	stop    context.CancelFunc
	ended   chan struct{} // closed when the process has ended
}

// errPortTaken means that another program has taken a port between freePort and the server's start.
var errPortTaken = errors.New("its port is in use")

// startServer returns when a new, empty server accepts connections on a free port. The caller must call kill, unless there is an error.
func startServer(ctx context.Context, path, password string) (s *server, err error) {
	const attempts = 5
	for range attempts {
		var port int
		if port, err = freePort(); err != nil {
			break
		}
		if s, err = startOn(ctx, path, password, port); !errors.Is(err, errPortTaken) {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s does not start: %w", path, err)
	}
	return s, nil
}

func freePort() (int, error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}

// startOn is startServer for one port. It trusts the server's log, because a connection might reach another program.
func startOn(ctx context.Context, path, password string, port int) (*server, error) {
	folder, err := os.MkdirTemp("", "ringmain-demo-") // elsewhere, the server might load a dump.rdb
	if err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.Background())
	s := &server{address: fmt.Sprint("127.0.0.1:", port), folder: folder, stop: stop, ended: make(chan struct{})}
	log := &startLog{ready: make(chan struct{})}
	command := exec.CommandContext(life, path, "-")
	command.Stdin = strings.NewReader(fmt.Sprintf(serverSettings, port, password)) // other users can see arguments
	command.Dir, command.Stdout, command.Stderr, command.WaitDelay = folder, log, log, time.Second
	isolate(command)
	var exit error
	go func() {
		runtime.LockOSThread() // Linux kills the server when the thread that has started it ends
		defer runtime.UnlockOSThread()
		exit = command.Run()
		close(s.ended)
	}()
	select {
	case <-log.ready:
		_ = os.Remove(folder) // now, in case this process is killed; Windows refuses it until kill
		return s, nil
	case <-s.ended:
		err = log.failure(exit)
	case <-time.After(patience):
		err = fmt.Errorf("it is not ready after %.0f s", patience.Seconds())
	case <-ctx.Done():
		err = ctx.Err()
	}
	s.kill()
	return nil, err
}

// kill ends the server at once, and waits for that. It can be called again.
func (s *server) kill() {
	s.stop()
	<-s.ended
	_ = os.RemoveAll(s.folder) // usually gone already
}

// startLog keeps the end of a server's output until the server is ready. Only one goroutine at a time may use it.
type startLog struct {
	ready   chan struct{} // closed when the server accepts connections
	isReady bool
	text    []byte
}

// Write implements io.Writer.
func (l *startLog) Write(p []byte) (int, error) {
	const kept = 4 << 10
	if l.isReady {
		return len(p), nil
	}
	l.text = append(l.text, p...)
	if l.isReady = bytes.Contains(l.text, []byte("Ready to accept connections")); l.isReady {
		close(l.ready)
	}
	l.text = l.text[max(0, len(l.text)-kept):]
	return len(p), nil
}

// failure explains why a server has ended during its start. exit is the result of its process.
func (l *startLog) failure(exit error) error {
	const shown = 4
	if bytes.Contains(l.text, []byte("Address already in use")) {
		return errPortTaken
	}
	if exit == nil {
		exit = errors.New("it has ended")
	}
	lines := strings.Split(strings.TrimSpace(string(l.text)), "\n")
	return errors.Join(exit, errors.New(strings.Join(lines[max(0, len(lines)-shown):], "\n")))
}

// Package localserver runs temporary Redis or Valkey servers on this machine. They save nothing, and on Linux end with this process.
package localserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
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

// Options says how to start a server.
type Options struct {
	// Password is required, and must have only letters and digits.
	Password string
	// Settings has further lines of redis.conf.
	Settings string
	// File is the absolute path of an RDB file to load, or "". The server never changes it.
	File string
	// AppendDir is the absolute path of a folder with appendonly.aof.manifest to load in place of File, or "". The server writes there.
	AppendDir string
	// WholeConfig returns the whole redis.conf for a port of 127.0.0.1, in place of all other options. It can be nil.
	WholeConfig func(port int) string
}

// config returns the redis.conf of a server on a port.
func (o Options) config(port int) string {
	if o.WholeConfig != nil {
		return o.WholeConfig(port)
	}
	return fmt.Sprintf(serverSettings, port, o.Password) + o.Settings
}

// Server is a running server program.
type Server struct {
	Address string
	// StartLog is the end of its output until it was ready.
	StartLog string
	port     int
	folder   string // its working directory
	stop     context.CancelFunc
	ended    chan struct{} // closed when the process has ended
}

// StartError says why a server has ended during its start.
type StartError struct {
	// Exit is the result of its process, and Log the end of its output.
	Exit error
	Log  string
}

// Error implements error. It has the last lines of the log.
func (e *StartError) Error() string { return e.Exit.Error() + "\n" + e.LastLines() }

// LastLines returns the end of the log, which names the cause.
func (e *StartError) LastLines() string {
	const shown = 4
	lines := strings.Split(strings.TrimSpace(e.Log), "\n")
	return strings.Join(lines[max(0, len(lines)-shown):], "\n")
}

// errPortTaken means that another program has taken a port between freePort and the server's start.
var errPortTaken = errors.New("its port is in use")

// Start returns when a new server has loaded its file, and accepts connections on a free port of 127.0.0.1. ctx only limits the start.
// The caller must call Kill, unless there is an error, which may wrap a *StartError.
func (p Program) Start(ctx context.Context, o Options) (s *Server, err error) {
	const attempts = 5
	for range attempts {
		var port int
		if port, err = freePort(); err != nil {
			break
		}
		if s, err = p.startOn(ctx, o, port); !errors.Is(err, errPortTaken) {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s does not start: %w", p.Path, err)
	}
	return s, nil
}

// StartAgain is Start on the port of a server that was killed. It fails while another program has that port.
func (p Program) StartAgain(ctx context.Context, o Options, killed *Server) (*Server, error) {
	return p.startOn(ctx, o, killed.port)
}

func freePort() (int, error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}

// startOn is Start for one port. It trusts the server's log, because a connection might reach another program.
func (p Program) startOn(ctx context.Context, o Options, port int) (*Server, error) {
	folder, err := TempDir("ringmain-server-") // elsewhere, the server might load another dump.rdb
	if err != nil {
		return nil, err
	}
	data, link := o.File, "dump.rdb"
	if o.AppendDir != "" {
		data, link = o.AppendDir, "appendonlydir"
		o.Settings += "appendonly yes\n"
	}
	if data != "" {
		if err := os.Symlink(data, filepath.Join(folder, link)); err != nil {
			return nil, errors.Join(err, os.Remove(folder))
		}
	}
	life, stop := context.WithCancel(context.Background())
	s := &Server{Address: fmt.Sprint("127.0.0.1:", port), port: port, folder: folder, stop: stop, ended: make(chan struct{})}
	log := &startLog{ready: make(chan struct{})}
	command := exec.CommandContext(life, p.Path, "-")
	command.Stdin = strings.NewReader(o.config(port)) // other users can see arguments
	command.Dir, command.Stdout, command.Stderr, command.WaitDelay = folder, log, log, time.Second
	command.Env = environment()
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
		if data == "" || log.hasLoaded {
			s.StartLog = string(log.text)
			_ = os.RemoveAll(folder) // now, in case this process is killed; Windows refuses it until Kill
			return s, nil
		}
		err = errors.New("it has not loaded the file")
	case <-s.ended:
		err = log.failure(exit)
	case <-ctx.Done():
		err = ctx.Err()
	}
	s.Kill()
	return nil, err
}

// Kill ends the server at once, and waits for that. It can be called again.
func (s *Server) Kill() {
	s.stop()
	<-s.ended
	_ = os.RemoveAll(s.folder) // usually gone already
}

// startLog keeps the end of a server's output until the server is ready. Only one goroutine at a time may use it.
type startLog struct {
	ready   chan struct{} // closed when the server accepts connections
	isReady bool
	// hasLoaded is set if the server has found its file. Neither it nor text changes once ready is closed.
	hasLoaded bool
	text      []byte
}

// Write implements io.Writer.
func (l *startLog) Write(p []byte) (int, error) {
	const kept = 4 << 10
	if l.isReady {
		return len(p), nil
	}
	l.text = append(l.text, p...)
	l.hasLoaded = l.hasLoaded || bytes.Contains(l.text, []byte("DB loaded from "))
	l.isReady = bytes.Contains(l.text, []byte("Ready to accept connections"))
	l.text = l.text[max(0, len(l.text)-kept):]
	if l.isReady {
		close(l.ready)
	}
	return len(p), nil
}

// failure explains why a server has ended during its start. exit is the result of its process.
func (l *startLog) failure(exit error) error {
	if bytes.Contains(l.text, []byte("Address already in use")) {
		return errPortTaken
	}
	if exit == nil {
		exit = errors.New("it has ended")
	}
	return &StartError{Exit: exit, Log: string(l.text)}
}

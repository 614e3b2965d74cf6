package redistest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	startTries   = 10               // number of ports that Launch tries
	startTimeout = 15 * time.Second // maximum time until a program is ready
	doTimeout    = 5 * time.Second  // maximum time for a command on a connection from Server.Dial
	logTail      = 64 << 10         // maximum number of bytes that Log returns
)

// errExited means that a program ended instead of becoming ready. This happens if another process has taken its port.
var errExited = errors.New("the program ended")

// Program describes a server program that listens on one loopback port.
type Program struct {
	// Name is the program's name in error messages and logs.
	Name string
	// Path is the program: a path, or a name to look up in PATH.
	Path string
	// Missing is the error text if there is no program at Path. "" means a general text.
	Missing string
	// Args returns the command-line arguments with which the program listens on port. The function Args may write files into dir,
	// the program's own working directory. Args is called for each start of the program, always with the same dir.
	Args func(port int, dir string) ([]string, error)
	// Env has further variables of the environment, as NAME=VALUE.
	Env []string
	// Ready returns nil if the program at addr is ready. If there is no function Ready, the program is ready as soon as it
	// listens on its port.
	Ready func(ctx context.Context, addr string) error
	// Port is for data that names its server's address. 0 means a free port.
	Port int
	// NoPort is set if the program does not listen on its port. Then only Ready says whether it is ready.
	NoPort bool
	// Within limits how long it may take until the program is ready. 0 means 15 s.
	Within time.Duration
	// Password is the password with which Client and Dial log in. If it is "", they do not log in.
	Password string
	// In is the folder in which the working directory is created. "" means the system's folder for temporary files.
	In string
}

// Client has the commands of the *redis.Client behind it. With the concrete type, each package that uses a Server would take seconds
// longer to compile: see package redisconn.
type Client interface {
	redis.Cmdable
	Do(ctx context.Context, args ...any) *redis.Cmd
	Close() error
}

// Server is a running Program. Its methods may be called concurrently, except for Kill, Restart and Close.
type Server struct {
	program Program
	path    string
	dir     string
	port    int
	client  Client

	mu      sync.Mutex
	process *process
}

// Reinstall makes the next Restart run another program, with the same port, folder and password. It must not be called concurrently.
func (s *Server) Reinstall(p Program) error {
	path, err := findBinary(p.Path)
	if err == nil {
		s.program = p
		s.path, err = filepath.Abs(path)
	}
	return err
}

// Launch starts a program on a free port and waits until it is ready. The caller must call Close.
func Launch(p Program) (*Server, error) {
	path, err := findBinary(p.Path)
	if err != nil {
		if p.Missing != "" {
			return nil, errors.New(p.Missing)
		}
		return nil, err
	}
	if path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(p.In, "redistest-")
	if err != nil {
		return nil, err
	}
	s := &Server{program: p, path: path, dir: dir}
	if err := s.startSomewhere(); err != nil {
		err = fmt.Errorf("starting %s: %w\n%s", p.Name, err, s.Log())
		_ = os.RemoveAll(dir)
		return nil, err
	}
	s.client = redis.NewClient(&redis.Options{
		Addr: s.Addr(), Password: p.Password, Protocol: 2,
		MaxRetries: -1, DialerRetries: 1, DisableIdentity: true, ContextTimeoutEnabled: true,
	})
	return s, nil
}

// findBinary returns the path of a program. It looks in PATH, and then in /usr/sbin, where Debian installs some servers.
func findBinary(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil && filepath.Base(name) == name {
		if path, err := exec.LookPath(filepath.Join("/usr/sbin", name)); err == nil {
			return path, nil
		}
	}
	return path, err
}

// startSomewhere starts the program on its Port, or else on a free one. If another process takes the port first, it tries the next port.
func (s *Server) startSomewhere() error {
	if s.port = s.program.Port; s.port != 0 {
		return s.start()
	}
	var err error
	for range startTries {
		if s.port, err = freePort(); err != nil {
			return err
		}
		if err = s.start(); !errors.Is(err, errExited) {
			return err
		}
	}
	return err
}

// start runs the program on s.port and waits until it is ready.
func (s *Server) start() error {
	args, err := s.program.Args(s.port, s.dir)
	if err != nil {
		return err
	}
	p, err := startProcess(s.path, args, s.program.Env, s.dir, s.logFile())
	if err != nil {
		return err
	}
	if err := s.waitReady(p); err != nil {
		p.killWithStacks()
		return err
	}
	s.mu.Lock()
	s.process = p
	s.mu.Unlock()
	return nil
}

// AnswersPing is a Program.Ready. It sends one PING, and waits for the reply until the deadline of ctx, or for 5 s if there is none. An
// error reply is returned as an Error.
func AnswersPing(ctx context.Context, addr string) error {
	timeout := doTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline), time.Millisecond)
	}
	c, err := Dial(addr, timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do("PING")
	return err
}

// waitReady waits until p is ready. If another process listens on the port, waitReady does not mistake it for p.
func (s *Server) waitReady(p *process) error {
	within := cmp.Or(s.program.Within, startTimeout)
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		var err error
		if !s.program.NoPort {
			err = listening(p.pid(), s.port)
		}
		if err == nil && s.program.Ready != nil {
			err = s.program.Ready(ctx, s.Addr())
		}
		if err == nil {
			return nil
		}
		select {
		case <-p.done:
			return errExited
		case <-ctx.Done():
			return fmt.Errorf("not ready after %v: %w", within, err)
		case <-tick.C:
		}
	}
}

// Addr returns the server's address, 127.0.0.1:port.
func (s *Server) Addr() string { return fmt.Sprintf("127.0.0.1:%d", s.port) }

// Port returns the server's port. It stays the same after Kill.
func (s *Server) Port() int { return s.port }

// Dir returns the server's working directory. Close deletes it.
func (s *Server) Dir() string { return s.dir }

// Pid returns the process id, or 0 after Kill.
func (s *Server) Pid() int {
	if p := s.running(); p != nil {
		return p.pid()
	}
	return 0
}

// running returns the current process, or nil after Kill.
func (s *Server) running() *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.process
}

// Kill kills the program with SIGKILL, and waits for its end. It also works while Stop has suspended the program. It may be called
// several times.
func (s *Server) Kill() {
	s.mu.Lock()
	p := s.process
	s.process = nil
	s.mu.Unlock()
	if p != nil {
		p.kill()
	}
}

// Stop suspends the program with SIGSTOP, and on Linux waits until all its threads stand still. The kernel still accepts
// connections and data for it.
func (s *Server) Stop() error {
	if err := s.signal(sigStop); err != nil {
		return err
	}
	return waitUntilStopped(s.Pid())
}

// Continue resumes a stopped program.
func (s *Server) Continue() error { return s.signal(sigCont) }

// RequestStop sends SIGTERM to the program. It does not wait until the program ends.
func (s *Server) RequestStop() error { return s.signal(syscall.SIGTERM) }

// Terminate sends SIGTERM, and waits for the end of the program. If the program does not end within the given time, Terminate
// kills it and returns an error. It also returns an error if the program ends with an exit code other than 0.
func (s *Server) Terminate(within time.Duration) error {
	p := s.running()
	if p == nil {
		return nil
	}
	defer s.Kill()
	if err := p.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-p.done:
		if code := p.cmd.ProcessState.ExitCode(); code != 0 {
			return fmt.Errorf("%s ended with code %d", s.program.Name, code)
		}
		return nil
	case <-time.After(within):
		return fmt.Errorf("%s did not end within %v of SIGTERM", s.program.Name, within)
	}
}

// Done returns a channel that is closed when the current process ends for any reason. After Kill, it returns nil.
func (s *Server) Done() <-chan struct{} {
	if p := s.running(); p != nil {
		return p.done
	}
	return nil
}

func (s *Server) signal(sig syscall.Signal) error {
	p := s.running()
	if p == nil {
		return fmt.Errorf("%s is not running", s.program.Name)
	}
	return p.signal(sig)
}

// Restart kills the program if it runs, starts it again on the same port and in the same directory, and waits until
// it is ready.
func (s *Server) Restart() error {
	s.Kill()
	deadline := time.Now().Add(startTimeout)
	for {
		// Another process may be using the port for a moment. In this case, try again.
		err := s.start()
		if !errors.Is(err, errExited) || time.Now().After(deadline) {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// Client returns a go-redis client without retries. It works until Close, even after restarts.
func (s *Server) Client() Client { return s.client }

// Do executes a command on a new connection, within 5 s. It returns the reply in the same form as Conn.Receive.
func (s *Server) Do(args ...any) (any, error) {
	c, err := s.Dial()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Do(args...)
}

// Dial returns a new connection. If the server has a password, the connection is logged in. Each command on it may take 5 s.
func (s *Server) Dial() (*Conn, error) {
	c, err := Dial(s.Addr(), doTimeout)
	if err != nil {
		return nil, err
	}
	c.renews.Store(true)
	if s.program.Password == "" {
		return c, nil
	}
	if _, err := c.Do("AUTH", s.program.Password); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Log returns the last part of what the program has written to its standard output and standard error.
func (s *Server) Log() string {
	b, err := os.ReadFile(s.logFile())
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-logTail):])
}

func (s *Server) logFile() string { return filepath.Join(s.dir, "output.log") }

// Close kills the program and removes its directory.
func (s *Server) Close() {
	s.Kill()
	_ = s.client.Close()
	_ = os.RemoveAll(s.dir)
}

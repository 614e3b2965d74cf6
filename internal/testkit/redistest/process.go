package redistest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"
)

// process is a running program. The channel done is closed when the program has ended.
type process struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// startProcess runs the program at path in the folder dir. env adds to its environment. It appends the output of the program to logFile.
func startProcess(path string, args, env []string, dir, logFile string) (*process, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(path, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.Env = append(cmd.Environ(), env...)
	cmd.SysProcAttr = childAttributes()
	if err := spawn(cmd); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, done: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // the log shows how it ended
		close(p.done)
	}()
	return p, nil
}

func (p *process) pid() int { return p.cmd.Process.Pid }

func (p *process) signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

// kill kills the process and waits for its end.
func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended by itself
	<-p.done
}

// killWithStacks is kill for a process that hangs. A Go program first writes the stacks of its goroutines to its log.
func (p *process) killWithStacks() {
	if p.signal(syscall.SIGQUIT) == nil {
		select {
		case <-p.done:
		case <-time.After(time.Second):
		}
	}
	p.kill()
}

type spawnRequest struct {
	cmd    *exec.Cmd
	result chan error
}

// When a thread ends, the kernel kills the child processes that this thread has started, even if the other threads still run.
// So spawner starts all commands from a thread that never ends.
var spawner = sync.OnceValue(func() chan<- spawnRequest {
	requests := make(chan spawnRequest)
	go func() {
		runtime.LockOSThread()
		for r := range requests {
			r.result <- r.cmd.Start()
		}
	}()
	return requests
})

func spawn(cmd *exec.Cmd) error {
	r := spawnRequest{cmd: cmd, result: make(chan error, 1)}
	spawner() <- r
	return <-r.result
}

// The range of ports for test servers. The system takes ports for outgoing connections and for listeners on port 0 from a
// higher range. So no other program gets the port of a test server while this server is down.
const (
	firstPort = 12000
	lastPort  = 32000
)

// reserved keeps the UDP sockets of Reserve open until the process ends.
var reserved sync.Map

// freePort returns a TCP port that no program uses at the moment, and reserves it.
func freePort() (int, error) {
	var err error
	for range 100 {
		port := firstPort + rand.IntN(lastPort-firstPort)
		if err = Reserve(port); err == nil {
			return port, nil
		}
	}
	return 0, errors.Join(errors.New("no free loopback port found"), err)
}

// Reserve fails unless a TCP port is free, and in the range for test servers. It takes the UDP port with the same number, so that no
// other test gets the port, in any process, before its server starts or while it is down.
func Reserve(port int) error {
	if port < firstPort || port >= lastPort {
		return fmt.Errorf("port %d is not for test servers", port)
	}
	address := fmt.Sprintf("127.0.0.1:%d", port)
	claim, err := net.ListenPacket("udp4", address)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp4", address)
	if err != nil {
		return errors.Join(err, claim.Close())
	}
	reserved.Store(port, claim)
	return l.Close()
}

// FreeAddress returns a loopback address for a server that the test starts itself. No program uses its port at the moment.
func FreeAddress(t testing.TB) string {
	t.Helper()
	port, err := freePort()
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
}

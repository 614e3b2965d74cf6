package app

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// offerVariable is the environment variable that contains the offer for a new process. The two processes can have
// different versions of Ringmain. So later versions must understand the same offer and the same messages.
const offerVariable = "RINGMAIN_TAKEOVER"

// A running process passes an offer to the new process that it starts. The new process also inherits files from the old
// process. File descriptor 3 is a pipe for messages from the old process, and 4 is a pipe for messages to the old
// process. The listening sockets have the next numbers, in the order of the field Sockets.
type offer struct {
	PID int `json:"pid"`
	// Settings is the hash that sharedSettings returns in the old process. Alone is set if the old process must end its
	// App before any other process can serve.
	Settings string   `json:"settings"`
	Alone    bool     `json:"alone"`
	Sockets  []string `json:"sockets"`         // the names of the listening sockets
	Rules    string   `json:"rules,omitempty"` // see quorums.Settings.Inherited
	// Badge is for pools.Settings.Badge. It is "" if the old process could not read the new configuration, and so has not
	// checked it.
	Badge string `json:"badge,omitempty"`
	// Placement is the result of follow.PlacementOf in the old process.
	Placement string `json:"placement,omitempty"`
}

// Each message between the two processes is a line. If the two processes must not serve at the same time, the new
// process first sends messageRelease. In every upgrade, it sends messageReady. The old process answers each of these
// messages with messageGo.
const (
	messageRelease = "release" // the old process must end its App
	messageReady   = "ready"   // the new process can accept clients
	messageGo      = "go"
)

// socket is a listening socket. Its name says what the socket is for.
type socket struct {
	name string
	file *os.File
}

// The name of a socket is one of these prefixes, followed by the address in the configuration.
const (
	forClients = "clients "
	forHTTP    = "http "
)

func closeSockets(list []socket) {
	for _, s := range list {
		_ = s.file.Close()
	}
}

// duplicateSockets returns all listening sockets of the App.
func (a *App) duplicateSockets() (list []socket, err error) {
	add := func(name string, file *os.File, failed error) {
		if failed == nil {
			list = append(list, socket{name, file})
		}
		err = errors.Join(err, failed)
	}
	for _, l := range a.listeners {
		file, failed := duplicateListener(l.netListener)
		add(forClients+l.cfg.Address, file, failed)
	}
	for _, l := range a.httpServers {
		file, failed := duplicateTCP(l.Listener)
		add(forHTTP+l.configured, file, failed)
	}
	if err != nil {
		closeSockets(list)
		return nil, err
	}
	return list, nil
}

// successor is what the old process knows about the new process.
type successor struct {
	cmd      *exec.Cmd
	from     *bufio.Reader
	fromFile *os.File
	to       *os.File
	// alone is set if the new process must not serve before this process has ended its App.
	alone bool
}

// startSuccessor starts the program again, with the same arguments. If another version has been installed at the path of
// the program, the new process has this version.
func startSuccessor(o offer, sockets []socket) (*successor, error) {
	fromOld, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer fromOld.Close()
	from, toOld, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, to.Close())
	}
	defer toOld.Close()
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.ExtraFiles = []*os.File{fromOld, toOld}
	for _, s := range sockets {
		o.Sockets = append(o.Sockets, s.name)
		cmd.ExtraFiles = append(cmd.ExtraFiles, s.file)
	}
	text, err := json.Marshal(o)
	if err != nil {
		return nil, errors.Join(err, to.Close(), from.Close())
	}
	for _, v := range os.Environ() {
		// Leave out WATCHDOG_PID, which has the id of this process. Otherwise, the new process would not notify the watchdog,
		// because its own id is different.
		if !strings.HasPrefix(v, "WATCHDOG_PID=") {
			cmd.Env = append(cmd.Env, v)
		}
	}
	cmd.Env = append(cmd.Env, offerVariable+"="+string(text))
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot start the new process: %w", err), to.Close(), from.Close())
	}
	return &successor{cmd: cmd, from: bufio.NewReader(from), fromFile: from, to: to}, nil
}

func (s *successor) pid() int { return s.cmd.Process.Pid }

// send sends a message.
func (s *successor) send(message string) error {
	_, err := s.to.WriteString(message + "\n")
	return err
}

// receive waits for a message from the new process. It stops waiting when ctx ends, or when the time limit is over.
func (s *successor) receive(ctx context.Context, limit time.Duration) (string, error) {
	if err := s.fromFile.SetReadDeadline(time.Now().Add(limit)); err != nil {
		return "", err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.fromFile.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	line, err := s.from.ReadString('\n')
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "", fmt.Errorf("the new process was not ready within %v", limit)
	}
	if err != nil {
		return "", errors.New("the new process has ended: its last messages say why")
	}
	return strings.TrimSuffix(line, "\n"), nil
}

// kill ends the new process, and returns a text that says how it has ended.
func (s *successor) kill() string {
	_ = s.cmd.Process.Kill() // an error means that the new process has already ended
	_ = s.cmd.Wait()         // the result is in ProcessState
	_, _ = s.to.Close(), s.fromFile.Close()
	return s.cmd.ProcessState.String()
}

// detach closes the pipes to the new process. The new process continues alone.
func (s *successor) detach() {
	_, _, _ = s.cmd.Process.Release(), s.to.Close(), s.fromFile.Close()
}

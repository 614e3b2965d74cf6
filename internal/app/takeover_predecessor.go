package app

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
)

// predecessor is what the new process knows about the old process.
type predecessor struct {
	offer
	ctx     context.Context // ends when this process must stop
	from    *bufio.Reader
	to      *os.File
	sockets []socket
}

// TakesOver reports whether a running Ringmain has started this process for an upgrade. Call it before Serve.
func TakesOver() bool { return os.Getenv(offerVariable) != "" }

// findPredecessor returns the process that this process replaces, or nil if there is none.
func findPredecessor(ctx context.Context, log *slog.Logger) *predecessor {
	text, found := os.LookupEnv(offerVariable)
	if !found {
		return nil
	}
	_ = os.Unsetenv(offerVariable)
	p := &predecessor{ctx: ctx}
	if err := json.Unmarshal([]byte(text), &p.offer); err != nil {
		log.Warn("the environment variable is ignored", "name", offerVariable, "cause", err)
		return nil
	}
	const first = 3 // the first file descriptor after standard error
	p.from, p.to = bufio.NewReader(inheritedFile(first, "from the old process")), inheritedFile(first+1, "to the old process")
	for i, name := range p.offer.Sockets {
		p.sockets = append(p.sockets, socket{name, inheritedFile(first+2+i, name)})
	}
	return p
}

// ask sends a message to the old process, and waits for the answer. If the old process has ended, there is no answer. This
// is not an error, because the new process can then serve alone.
func (p *predecessor) ask(message string) error {
	if p.ctx.Err() != nil {
		return errors.New("this process was stopped before it was ready")
	}
	if _, err := p.to.WriteString(message + "\n"); err == nil {
		_, _ = p.from.ReadString('\n')
	}
	return nil
}

// beginTakeover is the first step of start. If this process must not serve at the same time as the old process,
// beginTakeover waits until the old process has ended its App. Before that, it opens the sockets that the old process
// does not have. If an address is already in use, this fails, and the upgrade ends while the old process still serves.
func (a *App) beginTakeover() error {
	p := a.takeover.predecessor
	if p != nil {
		a.takeover.sockets = p.sockets
	}
	a.takeover.takesOver = len(a.takeover.sockets) > 0
	if p == nil {
		return nil
	}
	a.log.Info("upgrade: taking over", "pid", os.Getpid(), "from", p.PID)
	if err := p.allows(a.cfg()); err != nil {
		return err
	}
	if !p.Alone && !mustBeAlone(a.cfg()) && p.Settings == sharedSettings(a.cfg()) {
		return nil // both processes can serve at the same time
	}
	for _, l := range a.cfg().Listeners {
		if err := a.openEarly(l.Address); err != nil {
			return fmt.Errorf("listen on %s: %w", l.Address, err)
		}
	}
	return p.ask(messageRelease)
}

// openEarly opens the socket for clients at an address, unless this process has inherited this socket. It adds the new
// socket to the inherited sockets, where App.listen will find it.
func (a *App) openEarly(address string) error {
	name := forClients + address
	if slices.ContainsFunc(a.takeover.sockets, func(s socket) bool { return s.name == name }) {
		return nil
	}
	l, err := listen(address)
	if err != nil {
		return err
	}
	file, err := duplicateListener(l)
	if err == nil {
		a.takeover.sockets = append(a.takeover.sockets, socket{name, file})
		err = handOver(l) // so that l.Close does not delete the file of a Unix socket
	}
	return errors.Join(err, l.Close())
}

// finishTakeover is the last step of start before this process accepts clients. From then on, the old process accepts no
// more clients.
func (a *App) finishTakeover() error {
	closeSockets(a.takeover.sockets) // this process does not need the remaining sockets, because their addresses are no longer in the configuration
	a.takeover.sockets = nil
	if p := a.takeover.predecessor; p != nil {
		a.takeover.predecessor = nil
		if err := p.ask(messageReady); err != nil {
			return err
		}
		_ = p.to.Close()
	}
	for _, l := range a.listeners {
		ownFile(l.netListener)
	}
	return nil
}

// inherited returns the inherited socket with the given name, or nil if there is none. The caller must close this socket.
func (a *App) inherited(name string) *os.File {
	i := slices.IndexFunc(a.takeover.sockets, func(s socket) bool { return s.name == name })
	if i < 0 {
		return nil
	}
	file := a.takeover.sockets[i].file
	a.takeover.sockets = slices.Delete(a.takeover.sockets, i, i+1)
	return file
}

// listen returns a listener for clients. It uses the inherited socket for the address, or opens a new one.
func (a *App) listen(address string) (*netListener, error) {
	if file := a.inherited(forClients + address); file != nil {
		return inheritListener(address, file)
	}
	return listen(address)
}

package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"ringmain/internal/config"
	"ringmain/internal/pools/follow"
)

// Serve runs Ringmain until ctx ends. When an upgrade is requested (SIGUSR2), Serve starts the program again, and the
// new process takes over the listening sockets. DESIGN.md describes the protocol. Serve creates an App and passes it to
// runApp, which must run the App until the given context ends. If an upgrade fails after this App has ended, Serve
// creates another App, and calls runApp again.
func Serve(ctx context.Context, cfg *config.Config, source Source, log *slog.Logger, runApp func(context.Context, *App) error) error {
	requests, stop := upgradeRequests()
	defer stop()
	t := &takeover{log: log, predecessor: findPredecessor(ctx, log)}
	for {
		a := New(cfg, log)
		a.ReloadFrom(source)
		a.takeover = t
		next, err := t.serve(ctx, a, runApp, requests)
		if next == nil || !next.alone || t.finish(ctx, next, err) {
			return err
		}
		cfg = a.cfg() // the upgrade has failed, so serve again
	}
}

// In some upgrades, the new process must wait until this process has ended its App. In this case, finish is called
// after the end of the App, to complete the upgrade. appErr is the error that the App has returned. If finish returns
// false, the new process has failed, and this process must serve again.
func (t *takeover) finish(ctx context.Context, next *successor, appErr error) bool {
	if ctx.Err() != nil { // Ringmain must stop
		next.kill()
		return true
	}
	if appErr != nil {
		// Perhaps a part of the App still hangs, so the new process must not serve until this process has ended. When this
		// process ends, its pipes are closed, and the new process notices this and continues.
		t.announce(next)
		return true
	}
	err := t.release(ctx, next)
	if err == nil {
		return true
	}
	how := next.kill()
	if ctx.Err() != nil {
		return true
	}
	t.reportFailure(fmt.Errorf("%w (%s)", err, how))
	t.phase.Store(serving)
	return false
}

// The phases of an App during an upgrade.
const (
	serving   int32 = iota
	releasing       // a new process is waiting until this process has ended its App
	replaced        // a new process accepts clients
)

// takeover is the state of upgrades. It belongs to the process, and not to a single App: if an upgrade fails after the App
// has ended, Serve starts another App with the same takeover. If a test runs an App without Serve, no upgrade is possible,
// and the takeover never changes.
type takeover struct {
	log *slog.Logger
	// predecessor is the process that this process replaces, or nil if there is none. Only the first App uses it.
	predecessor *predecessor
	// sockets are listening sockets from the predecessor, or from the previous App of this process. App.start uses them
	// instead of opening new ones.
	sockets []socket
	// takesOver is set if the App started with inherited sockets. Its HTTP servers then wait until clients can connect.
	takesOver bool
	phase     atomic.Int32
	failed    atomic.Int64 // how many upgrades have failed
}

// serve runs an App, and returns when the App has ended. If this was because of an upgrade, serve returns the new process.
func (t *takeover) serve(ctx context.Context, a *App, run func(context.Context, *App) error, requests <-chan os.Signal) (*successor, error) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	ended := make(chan error, 1)
	go func() {
		ended <- run(ctx, a)
		end() // also cancels an upgrade
	}()
	for {
		select {
		case err := <-ended:
			return nil, err
		case <-requests:
		}
		next, err := t.upgrade(ctx, a)
		if err == nil {
			end()
			return next, <-ended
		}
		select { // requests during an upgrade have no effect, but one that follows the report has
		case <-requests:
		default:
		}
		if ctx.Err() == nil {
			t.reportFailure(err)
		}
	}
}

// If a new process sends no message within startLimit, the upgrade has failed. The first message says that the new process
// is ready, or that it must wait until the App has ended.
const startLimit = time.Minute

// upgrade starts a new process. If upgrade returns the new process, the App must end. If upgrade returns an error, the new
// process has ended, and the App continues as before.
func (t *takeover) upgrade(ctx context.Context, a *App) (*successor, error) {
	select {
	case <-a.Ready():
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	a.reloading.mu.Lock() // reloads must wait until the upgrade has ended, because they change the listeners
	defer a.reloading.mu.Unlock()
	badge, err := a.canUpgrade()
	if err != nil {
		return nil, err
	}
	sockets, err := a.duplicateSockets()
	if err != nil {
		return nil, err
	}
	next, err := startSuccessor(offer{PID: os.Getpid(), Settings: sharedSettings(a.cfg()), Alone: mustBeAlone(a.cfg()), Badge: badge,
		Placement: follow.PlacementOf(a.cfg()), Rules: a.quorums.Rules()}, sockets)
	if err != nil {
		closeSockets(sockets)
		return nil, err
	}
	t.log.Info("upgrade: a new process is starting", "pid", next.pid())
	if err := t.awaitStart(ctx, next); err != nil {
		closeSockets(sockets)
		return nil, fmt.Errorf("%w (%s)", err, next.kill())
	}
	a.reloading.stopped = true
	if next.alone {
		t.sockets = sockets // for the next App, if the new process fails
	} else {
		closeSockets(sockets)
	}
	return next, nil
}

// canUpgrade returns an error if no upgrade is possible now. Otherwise, it returns the badge for the new process. reloading.mu must
// be locked.
func (a *App) canUpgrade() (badge string, err error) {
	if a.reloading.stopped {
		return "", errors.New("this process is stopping")
	}
	if wait := a.quorums.LocksMoving(); wait > 0 {
		return "", fmt.Errorf("a reload has moved locks to other servers: clients may still hold the earlier locks, and the new process would grant them a second time. Try again in %d s", (wait+time.Second-1)/time.Second)
	}
	if os.Getpid() == 1 {
		return "", errors.New("this is process 1, so the container would end with it: replace the container instead")
	}
	if canLoad := a.reloading.CanLoad; canLoad != nil {
		if err := canLoad(); err != nil {
			return "", err
		}
	}
	return a.checkCopies()
}

// awaitStart waits for the first message of a new process. This message says that the new process is ready, or that it
// must wait for the end of the App. In the second case, awaitStart sets next.alone.
func (t *takeover) awaitStart(ctx context.Context, next *successor) error {
	message, err := next.receive(ctx, startLimit)
	if err != nil {
		return err
	}
	switch message {
	case messageRelease:
		next.alone = true
		t.phase.Store(releasing)
		t.log.Info("upgrade: the new process waits until this one has ended its clients", "pid", next.pid())
		return nil
	case messageReady:
		t.phase.Store(replaced) // from now on, the new process can accept clients at any time
		if err := t.confirm(next); err != nil {
			t.phase.Store(serving)
			return err
		}
		return nil
	}
	return unknownMessage(message)
}

func unknownMessage(message string) error {
	return fmt.Errorf("the new process sent an unknown message: %q", message)
}

// After the end of the App, the new process must be ready within releaseLimit, or the upgrade has failed. Nobody notifies
// the watchdog of systemd during this time. So releaseLimit is less than half of WatchdogSec in ringmain.service.
const releaseLimit = 12 * time.Second

// release is called when the App has ended. It lets the new process continue its start, and waits until the new process is
// ready.
func (t *takeover) release(ctx context.Context, next *successor) error {
	_, _ = daemon.SdNotify(false, daemon.SdNotifyWatchdog) // restart the time limit of the watchdog: the next notification follows only when the new process is ready
	if err := next.send(messageGo); err != nil {
		return err
	}
	message, err := next.receive(ctx, releaseLimit)
	if err == nil && message != messageReady {
		err = unknownMessage(message)
	}
	if err != nil {
		return err
	}
	return t.confirm(next)
}

// confirm lets a new process accept clients.
func (t *takeover) confirm(next *successor) error {
	t.announce(next)
	if err := next.send(messageGo); err != nil {
		return err
	}
	t.log.Info("upgrade: the new process serves", "pid", next.pid())
	next.detach()
	return nil
}

// announce tells the service manager that the new process is now the main process of the service.
func (t *takeover) announce(next *successor) {
	if _, err := daemon.SdNotify(false, "STATUS=\nMAINPID="+strconv.Itoa(next.pid())); err != nil {
		t.log.Warn("cannot tell the service manager about the new process", "cause", err)
	}
}

// reportFailure logs and counts a failed upgrade.
func (t *takeover) reportFailure(err error) {
	t.failed.Add(1)
	t.log.Error("the upgrade has failed, and this process still serves", "pid", os.Getpid(), "cause", err)
	_, _ = daemon.SdNotify(false, "STATUS=The upgrade has failed: see the log")
}

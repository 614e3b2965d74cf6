package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
)

// Directory finds primaries by their names in Sentinel, for a pool whose nodes change while it runs. It remembers each name that it was
// asked for. It keeps no connection open unless Run is running. Any goroutine may call its methods.
type Directory struct {
	settings Settings
	added    chan struct{} // has an element if the Watcher lacks a name

	mu      sync.Mutex
	known   map[string]Answer
	watcher *Watcher // that of Run, or nil
}

// NewDirectory returns a Directory. It ignores the fields Masters and Replicas of s.
func NewDirectory(s Settings) *Directory {
	return &Directory{settings: s, added: make(chan struct{}, 1), known: map[string]Answer{}}
}

// Address returns the latest known address of a primary, or an error that says why there is none. It does not block, and makes Run
// look for a new name.
func (d *Directory) Address(master string) (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	answer, listed := d.known[master]
	if !listed {
		d.known[master] = Answer{}
		select {
		case d.added <- struct{}{}:
		default:
		}
	}
	switch {
	case answer.Address != "":
		return answer.Address, nil
	case d.watcher != nil:
		return "", d.watcher.whyUnknown(master)
	}
	return "", errors.New("no sentinel has named its primary yet")
}

// Find is like Address, but asks the sentinels if no address is known.
func (d *Directory) Find(ctx context.Context, master string) (string, error) {
	if address, err := d.Address(master); err == nil {
		return address, nil
	}
	s := d.settings
	s.Masters = []string{master}
	s.Replicas = false
	s.Log = slog.New(slog.DiscardHandler) // Run says which sentinels fail
	// A sentinel that hangs must leave the caller time to connect.
	s.Timeout /= 4
	w := New(s)
	defer w.Close()
	w.Ask(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.known[master].Address == "" {
		d.known[master] = w.Primary(0)
	}
	if d.known[master].Address == "" {
		return "", w.whyUnknown(master)
	}
	return d.known[master].Address, nil
}

// whyUnknown returns the error for a primary without an address.
func (w *Watcher) whyUnknown(master string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case slices.Contains(w.responding, true):
		return fmt.Errorf("no sentinel knows of %s", master)
	case w.failure != nil:
		return fmt.Errorf("no sentinel answers (%v); check sentinel.addresses, sentinel.auth and sentinel.tls", w.failure)
	}
	return errors.New("no sentinel has answered yet")
}

// Heirs returns how many replicas Sentinel could promote in place of the primary at Address. ok is false unless most sentinels agree
// on this primary, because the others may have replaced it.
func (d *Directory) Heirs(master string) (n int, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w := d.watcher
	if w == nil || !slices.Contains(w.settings.Masters, master) {
		return 0, false
	}
	return w.heirs(slices.Index(w.settings.Masters, master), d.known[master].Address)
}

// Soon is Watcher.Soon.
func (d *Directory) Soon() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.watcher != nil {
		d.watcher.Soon()
	}
}

// Run follows the sentinels until ctx ends. It calls moved on its own goroutine, once Address has another result. from can be "".
func (d *Directory) Run(ctx context.Context, moved func(master, from string, to Answer)) {
	for ctx.Err() == nil {
		w := d.nextWatcher()
		w.ReplicasChanged = func(context.Context) {}
		w.Moved = func(_ context.Context, i int, to Answer) {
			master := w.settings.Masters[i]
			if from := d.replace(master, to); from != to.Address {
				moved(master, from, to)
			}
		}
		running, stop := context.WithCancel(ctx)
		var work sync.WaitGroup
		work.Go(func() { _ = w.Run(running) }) // always nil
		select {
		case <-d.added:
		case <-ctx.Done():
		}
		stop()
		work.Wait()
		w.Close()
	}
}

// nextWatcher makes a Watcher for all names, which begins with the known addresses.
func (d *Directory) nextWatcher() *Watcher {
	d.mu.Lock()
	defer d.mu.Unlock()
	select {
	case <-d.added:
	default:
	}
	s := d.settings
	s.Masters = slices.Sorted(maps.Keys(d.known))
	s.Replicas = true
	d.watcher = New(s)
	for i, master := range s.Masters {
		d.watcher.known[i] = d.known[master]
	}
	return d.watcher
}

// replace notes where a primary is, and returns its former address.
func (d *Directory) replace(master string, to Answer) (from string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	from = d.known[master].Address
	d.known[master] = to
	return from
}

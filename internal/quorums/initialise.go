package quorums

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
)

const (
	// initTimeout limits one attempt of Initialise, for all servers together.
	initTimeout = 30 * time.Second
	// initCommandTimeout is the least time for a command. The first fsync of a new volume can be slow, and a record allows no second attempt.
	initCommandTimeout = 5 * time.Second
	// initRetryPause is the time between two attempts.
	initRetryPause = 200 * time.Millisecond
	// initRivalPatience is how long another process with the same record may take to complete its initialisation.
	initRivalPatience = 3 * time.Second
)

// ErrInitialisedBefore means that an InitRecord exists, but most servers of its quorum are empty. Only an operator may start over.
var ErrInitialisedBefore = errors.New("it was initialised before, but most of its servers are empty")

// InitRecord remembers that a quorum has been initialised.
type InitRecord = voting.InitRecord

// InitOptions says how Initialise works.
type InitOptions struct {
	// AtOnce grants locks without a quarantine. It is only safe if no client can hold an earlier lock of these servers.
	AtOnce bool
	// Wait is how long to keep trying while servers do not answer, are still starting, or may be in another process's initialisation.
	Wait time.Duration
	// Record, if set, makes Initialise safe to run unattended with each deployment. It then initialises at most once, and succeeds as soon
	// as a majority of the servers is initialised.
	Record InitRecord
}

// InitResult is what Initialise has done.
type InitResult struct {
	// Already is set if no server was changed.
	Already bool
	// Quarantine is the time until the quorum grants locks.
	Quarantine time.Duration
}

// Initialise gives the empty servers of a persistent quorum in cfg their identities. A serving proxy must never call it.
func Initialise(ctx context.Context, cfg *config.Config, name string, o InitOptions) (InitResult, error) {
	if cfg.Quorums[name] == nil {
		return InitResult{}, fmt.Errorf("the configuration has no quorum %q", name)
	}
	if err := needsInitialisation(cfg, name); err != nil {
		return InitResult{}, fmt.Errorf("%w: it needs no initialisation", err)
	}
	in := &initialiser{cfg: cfg, name: name, record: o.Record, setup: newInitialisation(cfg, name)}
	if !o.AtOnce {
		in.setup.Quarantine = LockLife(cfg, name)
	}
	for deadline := time.Now().Add(o.Wait); ; {
		result, err := in.attempt(ctx)
		if !in.mayPass(err) || !time.Now().Before(deadline) {
			return result, err
		}
		select {
		case <-ctx.Done():
			return result, err
		case <-time.After(initRetryPause):
		}
	}
}

// needsInitialisation returns an error if a quorum in cfg keeps nothing on disks, and so initialises itself.
func needsInitialisation(cfg *config.Config, name string) error {
	switch q := cfg.Quorums[name]; {
	case q.Embedded > 0:
		return fmt.Errorf("quorum %q is embedded", name)
	case !q.Persistent():
		return fmt.Errorf("quorum %q has persistence: none", name)
	}
	return nil
}

// newInitialisation returns one without a quarantine.
func newInitialisation(cfg *config.Config, name string) voting.Initialisation {
	return voting.Initialisation{Nodes: cfg.Quorums[name].SetHash(), Hash: cfg.SettingsHash(name), Terms: cfg.Shared(name).Text, Random: randomIdentity}
}

// patientClient is Client with at least initCommandTimeout for each command.
func patientClient(cfg *config.Config, name string, server int) (redisconn.Client, error) {
	q := *cfg.Quorums[name]
	q.Timeouts.Connect = max(q.Timeouts.Connect, config.Duration(initCommandTimeout))
	return Client(&config.Config{Quorums: map[string]*config.Quorum{name: &q}}, name, server)
}

// errUnchecked follows the address of a server that could not be inspected.
var errUnchecked = errors.New("cannot be checked")

// initialiser is the state of Initialise.
type initialiser struct {
	cfg    *config.Config
	name   string
	record InitRecord // can be nil
	setup  voting.Initialisation

	hasRecorded  bool      // it has created the record, in order to initialise
	firstRefusal time.Time // zero until there is one
}

// mayPass reports whether an attempt's error can go away by itself. While another process with the same record initialises the servers,
// they look wiped or damaged, so each refusal is doubted for a moment.
func (in *initialiser) mayPass(err error) bool {
	switch {
	case errors.Is(err, errUnchecked), errors.Is(err, voting.ErrTryLater):
		return true
	case err == nil, in.record == nil, in.hasRecorded:
		return false
	case in.firstRefusal.IsZero():
		in.firstRefusal = time.Now()
	}
	return time.Since(in.firstRefusal) < initRivalPatience
}

// attempt inspects the servers once, and initialises them if they and the record allow it.
func (in *initialiser) attempt(ctx context.Context) (InitResult, error) {
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	servers, closeAll, unchecked := in.inspect(ctx)
	defer closeAll()
	setup := in.setup
	if in.record != nil {
		isRecorded, err := in.record.Exists(ctx)
		if err != nil {
			return InitResult{}, fmt.Errorf("%w: %w", voting.ErrNothingChanged, err)
		}
		matching, empty := in.count(servers)
		switch half := len(servers) / 2; {
		case matching > half && isRecorded:
			return InitResult{Already: true}, nil
		case matching > half:
			return InitResult{Already: true}, in.record.Create(ctx)
		case empty > half && isRecorded:
			return InitResult{}, fmt.Errorf("%w in quorum %q: %w", voting.ErrNothingChanged, in.name, ErrInitialisedBefore)
		}
		// The record comes first. A crash in between then needs an operator, but never leaves a quorum in use without its record.
		setup.BeforeWrite = func() error {
			err := in.record.Create(ctx)
			in.hasRecorded = err == nil
			return err
		}
	}
	if unchecked != nil {
		return InitResult{}, unchecked
	}
	already, err := setup.Run(servers)
	if already || err != nil {
		return InitResult{Already: already}, err
	}
	return InitResult{Quarantine: setup.Quarantine}, nil
}

// count returns how many servers are initialised with these settings, and how many have no identity.
func (in *initialiser) count(servers []voting.NewServer) (matching, empty int) {
	for i, s := range servers {
		switch {
		case s.Inspection == nil:
		case !s.Inspection.Initialised():
			empty++
		case s.Inspection.Mismatch(i, in.setup.Nodes, in.setup.Hash, voting.FsyncAlways) == "":
			matching++
		}
	}
	return matching, empty
}

// inspect connects to all servers. Those that cannot be inspected have no Inspection, and err is about the first of them. The caller must
// always call closeAll.
func (in *initialiser) inspect(ctx context.Context) (servers []voting.NewServer, closeAll func(), err error) {
	addresses := in.cfg.Quorums[in.name].Nodes
	servers = make([]voting.NewServer, len(addresses))
	errs := make([]error, len(addresses))
	var closers []func() error
	var all sync.WaitGroup
	for i, address := range addresses {
		client, err := patientClient(in.cfg, in.name, i)
		if err != nil {
			errs[i] = err
			continue
		}
		closers = append(closers, client.Close)
		servers[i] = voting.NewServer{Name: address, Ask: AskThrough(ctx, client)}
		all.Go(func() { servers[i].Inspection, errs[i] = voting.Inspect(voting.FsyncAlways, servers[i].Ask) })
	}
	all.Wait()
	closeAll = func() {
		for _, f := range closers {
			_ = f() // all replies have been read
		}
	}
	for i, err := range errs {
		if errors.Is(err, voting.ErrNoConfig) { // waiting would not help
			return servers, closeAll, fmt.Errorf("%w: %s %w", voting.ErrNothingChanged, addresses[i], err)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("it does not respond")
		}
		if servererr.IsLoginFailure(err) {
			err = fmt.Errorf("%w (check the login in its URL, or in the quorum's auth)", err)
		}
		if err != nil {
			return servers, closeAll, fmt.Errorf("%w: %s %w: %w", voting.ErrNothingChanged, addresses[i], errUnchecked, err)
		}
	}
	return servers, closeAll, nil
}

func randomIdentity() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

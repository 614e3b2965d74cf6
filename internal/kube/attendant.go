package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"syscall"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

const (
	// leaveInterval is the pause between two looks while the server waits to stop.
	leaveInterval = 250 * time.Millisecond
	// namelessTime is how long the server's name must be unknown to DNS before it counts as removed. It outlasts a cached answer.
	namelessTime = 45 * time.Second
	// memberlessTime is the same for the names of all members. It outlasts the start of their next Pods.
	memberlessTime = 2 * time.Minute
	// usualPriority is the default of state.StopSetting.
	usualPriority = "100"
)

// Attendant runs beside a server of a pool with hand_over. It tells whether the server has a full copy, and takes it out of its node
// before it stops. Set all exported fields before Run.
type Attendant struct {
	// Pool is as in Scaler. Address is the server's address as the pool has it, and Server a client that reaches it without DNS.
	Pool, Address string
	Server        redisconn.Client
	// Members has the admin.probe_address of every member.
	Members []string
	// HasVolume is set if the server's data outlasts its Pod.
	HasVolume bool
	// Lookup resolves a host name, like net.Resolver.LookupHost.
	Lookup func(ctx context.Context, host string) ([]string, error)
	Log    *slog.Logger

	status
	member int // the index of the member to ask first
	// These say since when DNS denies the server's name, and those of all members. Otherwise, they are zero.
	nameless, memberless time.Time
}

// Run keeps the result of Ready up to date until ctx ends. Ready returns nil while the server's node is in use, and the server is its
// primary or in sync, with its copy on disk. It also does if the pool has no such server, so that a change of the list which is stuck
// blocks no eviction.
func (a *Attendant) Run(ctx context.Context) {
	a.member = rand.IntN(len(a.Members))
	for reset := false; ; {
		var err error
		if !reset { // an earlier Attendant may have announced a stop that has not come
			err = a.Server.ConfigSet(ctx, state.StopSetting, usualPriority).Err()
			reset = err == nil
		}
		if err != nil {
			err = fmt.Errorf("the server does not answer: %w", err)
		} else {
			err = a.check(ctx)
		}
		if a.set(err) && ctx.Err() == nil {
			a.log(a.Log, "the server is ready")
		}
		if !pause(ctx, interval) {
			return
		}
	}
}

func (a *Attendant) check(ctx context.Context) error {
	text, err := a.Server.Info(ctx, "replication").Result()
	if err != nil {
		return fmt.Errorf("the server does not answer: %w", err)
	}
	r, err := a.ask(ctx)
	if err != nil {
		return err
	}
	switch own, listed := r.servers[a.Address]; {
	case !listed:
		return nil
	case !r.up[own.node]:
		return fmt.Errorf("node %s is not in use: run ringmain servers %s on a member", own.node, r.pool)
	case !own.hasCopy():
		return fmt.Errorf("the replica is %s: run ringmain servers %s on a member", own.role, r.pool)
	case own.unsaved:
		return errors.New("the server is still writing its full copy to disk, or must rewrite its file: run ringmain status on a member")
	case own.role != primary && serverinfo.Info(text).Text("master_link_status") != "up": // the report may be about an earlier process
		return errors.New("the replica has no link to its primary")
	}
	return nil
}

// ask returns the report of a member that has a current plan. It stays with one member, because each report costs it some work.
func (a *Attendant) ask(ctx context.Context) (report, error) {
	var err error
	for range a.Members {
		r := askOne(ctx, a.Members[a.member], a.Pool)
		if r.err == nil && r.serves && len(r.servers) > 0 {
			return r, nil
		}
		if err = r.err; err == nil {
			err = fmt.Errorf("does not serve pool %s with replicas yet: see its log", r.pool)
		}
		err = fmt.Errorf("no member knows the servers, and %s %w", r.member, err)
		a.member = (a.member + 1) % len(a.Members)
	}
	return report{}, err
}

// Leave announces the server's stop, and waits until the pool can do without the server, or ctx ends. Call it after Run has returned.
func (a *Attendant) Leave(ctx context.Context) error {
	for {
		err := a.mayStop(ctx)
		if err == nil {
			a.Log.Info("the server may stop")
			return nil
		}
		if a.set(fmt.Errorf("the server is about to stop, but %w", err)) {
			a.log(a.Log, "")
		}
		if !pause(ctx, leaveInterval) {
			return ctx.Err()
		}
	}
}

// mayStop returns why the server must keep running, or nil.
func (a *Attendant) mayStop(ctx context.Context) error {
	err := a.Server.ConfigSet(ctx, state.StopSetting, state.StopValue).Err()
	// helm uninstall deletes the server's Service, and the deletion of a namespace begins with all Pods. Nobody can then take its role.
	// Members without Pods may return, though, so that only counts for a server whose data stays.
	if errors.Is(err, syscall.ECONNREFUSED) || a.deniedFor(ctx, &a.nameless, a.Address) > namelessTime ||
		a.HasVolume && a.deniedFor(ctx, &a.memberless, a.Members...) > memberlessTime {
		return nil
	}
	if err == nil && a.isEmpty(ctx) {
		return nil
	}
	r, askErr := a.ask(ctx)
	if askErr != nil {
		return askErr
	}
	switch own, listed := r.servers[a.Address]; {
	case !listed:
		return nil
	case !r.up[own.node]:
		return fmt.Errorf("node %s is not in use, and may need its data: run ringmain servers %s on a member", own.node, r.pool)
	case own.role == api.ReplicaOut:
		return nil
	case err != nil:
		return fmt.Errorf("it does not answer: %w", err)
	case own.role == primary:
		return errors.New("it is the primary until a replica is in sync, and no keys move")
	}
	return errors.New("the members have yet to drop it")
}

// isEmpty reports whether the server has no data. A server in use has at least its marker.
func (a *Attendant) isEmpty(ctx context.Context) bool {
	keys, err := a.Server.DBSize(ctx).Result() // fails while the server loads its data
	if err != nil || keys > 0 {
		return false
	}
	text, err := a.Server.Info(ctx, "keyspace").Result()
	return err == nil && serverinfo.Info(text).AllKeys() == 0
}

// deniedFor returns how long DNS has been denying the names in all addresses, or 0. It keeps the beginning in since.
func (a *Attendant) deniedFor(ctx context.Context, since *time.Time, addresses ...string) time.Duration {
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, address := range addresses {
		host, _, _ := net.SplitHostPort(address)
		_, err := a.Lookup(limited, host)
		if failure, ok := errors.AsType[*net.DNSError](err); !ok || !failure.IsNotFound {
			*since = time.Time{}
			return 0
		}
	}
	if since.IsZero() {
		*since = time.Now()
	}
	return time.Since(*since)
}

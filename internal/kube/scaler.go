// Package kube runs Redis servers in Kubernetes StatefulSets, so that no server stops while the pool needs it. The Scaler sets their
// number, replaces their Pods in an update, enlarges their volumes, spreads their primaries, and changes their password.
// The Attendant runs beside a server whose node has replicas, and delays its stop. The Keeper initialises and changes a quorum.
//
// The Scaler decides from what the members of the fleet and the API server report, and only stores the former passwords. So it does not matter
// how long a move takes, whether it fails, or in which order the members and the scaler learn of a new size.
package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"ringmain/internal/redisconn"
)

const (
	// MaxServers is the largest list that a fleet can have.
	MaxServers = 255
	// interval is the pause between two rounds.
	interval = time.Second
	// confirmations is the number of successive rounds in which all members must report the wanted list before servers stop. They
	// outlast the 2 s in which the coordinator may still work towards an edit that the files have taken back.
	confirmations = 5
	// roundTimeout bounds the age of the reports behind a decision. A server that joins needs longer to get keys.
	roundTimeout = 3 * time.Second
)

// Scaler keeps StatefulSets at the wanted size, or larger while the pool uses more of their Pods. Set all exported fields before Run.
type Scaler struct {
	// Pool has the nodes Name-0, Name-1 and so on. "" stands for the members' only pool.
	Pool, Name string
	// Servers is the wanted number of Pods in each StatefulSet.
	Servers int
	// Members has the admin.probe_address of every member.
	Members []string
	API     *Namespace
	// Sets names the StatefulSets, which have a Pod for each node, with the node's number. With several, the Scaler also replaces outdated
	// Pods, see Scaler.update.
	Sets []string
	// VolumeSize is the least size of the claim data-POD of each such Pod. It is zero to leave the claims alone.
	VolumeSize Quantity
	// Secret names the Secret with the servers' password, or is "". With it, the Scaler connects to the servers, to change their password
	// and to spread the primaries. It keeps the former passwords in the Secret RecordSecret, which must exist.
	Secret, RecordSecret string
	// Connect returns a new client for the server in a Pod. It is only needed with Secret, and any goroutine may call it.
	Connect func(pod, password string) redisconn.Client
	Log     *slog.Logger

	status
	confirmed int
	updated   int // successive rounds in which no Pod was outdated or unready
	// enlarged has the uids of the Pods whose claims have VolumeSize.
	enlarged  map[string]bool
	spreading spreading

	lastMachines lastMachines
}

func (s *Scaler) sets() (sets []statefulSet) {
	for _, name := range s.Sets {
		sets = append(sets, statefulSet{s.API, name})
	}
	return sets
}

// account returns the servers' only user.
func (s *Scaler) account() account {
	return account{
		api: s.API, log: s.Log, user: defaultUser, secret: s.Secret, key: passwordKey, recordSecret: s.RecordSecret, recordKey: recordKey,
		pods:    s.podNames,
		connect: func(pod, password string) (redisconn.Client, error) { return s.Connect(pod, password), nil },
	}
}

// podNames lists the Pods of all StatefulSets at their present sizes.
func (s *Scaler) podNames(ctx context.Context) ([]string, error) {
	var pods []string
	for _, set := range s.sets() {
		present, err := set.read(ctx)
		if err != nil {
			return nil, err
		}
		for i := range min(present.Spec.Replicas, MaxServers) {
			pods = append(pods, set.podName(i))
		}
	}
	return pods, nil
}

// Run scales until ctx ends. It logs errors, and tries again. Meanwhile, Ready returns nil if the StatefulSets and the pool have exactly
// the wanted servers, and all are up, in sync and up to date.
func (s *Scaler) Run(ctx context.Context) {
	var passwords sync.WaitGroup
	defer passwords.Wait()
	if s.Secret != "" { // proxies that restart need a new password at once, whatever a round waits for
		passwords.Go(func() { rotate(ctx, newRotation(s.account(), time.Now())) })
	}
	for {
		s.round(ctx)
		if !pause(ctx, interval) {
			return
		}
	}
}

func (s *Scaler) round(ctx context.Context) {
	if s.set(s.scale(ctx)) && ctx.Err() == nil {
		s.log(s.Log, "the pool has the wanted servers", "servers", s.Servers)
	}
}

// scale changes the sizes if that is necessary and safe, and then takes the next step of an update. Its result is that of Ready.
func (s *Scaler) scale(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	confirmed, updated := s.confirmed, s.updated
	s.confirmed, s.updated = 0, 0
	sizes := make([]size, len(s.Sets))
	for i, set := range s.sets() {
		var err error
		if sizes[i], err = set.read(limited); err != nil {
			return err
		}
	}
	needed := s.Servers
	var unsettled, down error
	reports := ask(limited, s.Members, s.Pool)
	for _, r := range reports {
		if err := s.check(r); err != nil && unsettled == nil {
			unsettled = fmt.Errorf("member %s: %w", r.member, err)
		}
		for node, up := range r.up {
			if needed = max(needed, s.ordinal(node)+1); !up && down == nil {
				down = fmt.Errorf("member %s: a node is down: run ringmain servers %s there", r.member, r.pool)
			}
		}
	}
	if unsettled == nil {
		s.confirmed = min(confirmed+1, confirmations)
	}
	for i, set := range s.sets() {
		if present := sizes[i].Spec.Replicas; present < needed || present > needed && s.confirmed == confirmations {
			if err := set.resize(limited, sizes[i], needed); err != nil {
				return err
			}
			s.Log.Info("the StatefulSet has a new size", "name", set.name, "before", present, "after", needed)
		} else if present > needed && unsettled == nil {
			return errors.New("the keys have moved, and the members are confirming it")
		}
	}
	if len(s.Sets) == 1 {
		return cmp.Or(unsettled, down)
	}
	if err := s.update(ctx, reports, cmp.Or(unsettled, down)); err != nil {
		return err
	}
	// Helm may have started this Scaler just before it has changed the StatefulSets.
	if s.updated = min(updated+1, confirmations); s.updated < confirmations {
		return errors.New("all servers are in sync, and the members are confirming it")
	}
	return nil
}

// check returns nil if a member uses exactly the wanted servers, and has no reason to change that.
func (s *Scaler) check(r report) error {
	switch {
	case r.err != nil:
		return r.err
	case !r.serves:
		return fmt.Errorf("does not serve pool %s yet: see its log", r.pool)
	case r.moves:
		return fmt.Errorf("keys are moving: run ringmain move %s there to see how far", r.pool)
	case r.differs:
		return fmt.Errorf("its nodes are not in use yet: run ringmain servers %s there to see why", r.pool)
	}
	wanted := 0
	for node := range r.up {
		if i := s.ordinal(node); i >= 0 && i < s.Servers {
			wanted++
		}
	}
	if wanted != s.Servers || len(r.up) != wanted {
		return fmt.Errorf("uses %d nodes instead of %s-0 to %[2]s-%d: it may not have its new file yet", len(r.up), s.Name, s.Servers-1)
	}
	return nil
}

// ordinal returns the number of a node, or -1.
func (s *Scaler) ordinal(node string) int {
	i, _ := strconv.Atoi(node[strings.LastIndex(node, "-")+1:])
	if i >= MaxServers || node != s.Name+"-"+strconv.Itoa(i) {
		return -1
	}
	return i
}

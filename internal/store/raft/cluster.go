package raftstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"ringmain/internal/hostname"
)

// A member with an empty folder may have lost its data. If it no longer knows its earlier votes, but votes again, the
// cluster can lose acknowledged changes. So the member first asks all other members:
//
//   - If one of them has data, there is a cluster. The leader first takes the vote away from this member. Then this member
//     starts Raft. When it has all changes of the cluster, it gets its vote back.
//   - If the other members have no data either, the cluster has never acknowledged anything, because an acknowledgement
//     needs a majority. The first member in alphabetical order founds a new cluster, and the others join it.

const (
	// joinTimeout is the maximum time for a change of the cluster's members.
	joinTimeout = longestWait
	// run usually pauses for usualPause after each step. While something remains to be done, it pauses only for
	// shortPause.
	usualPause = time.Second
	shortPause = 100 * time.Millisecond
	// After each snapshot, the journal is written anew, without the old entries. If its size is then n bytes, the next
	// snapshot is due when the journal has grown by more than n + mostGrowth bytes.
	mostGrowth = 1 << 20
)

// run lets this member join the cluster. Then it calls tend at regular intervals.
func (m *member) run(ctx context.Context) {
	for ctx.Err() == nil {
		for _, address := range m.set.Members { // followers first need each other when the leader dies
			if address != m.set.Address {
				hostname.System.Prepare(address)
			}
		}
		var next time.Duration
		if r := m.raft.Load(); r == nil {
			next = m.enter(ctx)
		} else {
			next = m.tend(ctx, r)
		}
		select {
		case <-ctx.Done():
		case <-m.changed:
		case <-time.After(next):
		}
	}
}

// enter makes one attempt to join the cluster, or to create the cluster if there is none yet. It returns the pause
// before the next step.
func (m *member) enter(ctx context.Context) time.Duration {
	s := m.survey()
	m.hint.Store(&s.leader)
	var err error
	switch {
	case s.leader != "":
		err = m.join(ctx, s.leader)
	case s.stranger != "":
		err = fmt.Errorf("the leader %s is not in this proxy's `members`: give the others the same list, restart them, and then stop %[1]s", s.stranger)
	case len(s.clusters) > 0:
		err = errors.New("this member has an empty folder, and the others have no leader at the moment")
	case len(s.silent) > 0:
		err = fmt.Errorf("the cluster begins when all members have started: %s", s.missing())
	case len(s.different) > 0:
		err = fmt.Errorf("%s has other `members`: give all members the same list, and restart them", s.different[0])
	case m.set.Address == slices.Min(m.set.Members):
		err = m.startCluster()
	default:
		return shortPause // another member founds the cluster: the first one in alphabetical order
	}
	if err != nil {
		m.report(err.Error())
		return shortPause
	}
	return 0
}

// startCluster begins a new cluster. At first, this member is the only member of the cluster.
func (m *member) startCluster() error {
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	if err := m.journal.join(binary.BigEndian.Uint64(id[:])|1, onlyMember(m.set.Address, 1, 1)); err != nil {
		return err
	}
	return m.begin()
}

// onlyMember returns an entry after which the cluster consists of the member at an address.
func onlyMember(address string, index, term uint64) *raft.Log {
	members := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(address), Address: raft.ServerAddress(address)}}}
	return &raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}
}

type joinRequest struct{ Address string }

type joinReply struct{ Cluster uint64 }

// join asks the leader to add this member to the cluster, and then starts Raft.
func (m *member) join(ctx context.Context, leader string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	var a joinReply
	if err := m.wire.call(ctx, leader, askJoin, &joinRequest{m.set.Address}, &a); err != nil {
		return err
	}
	if a.Cluster == 0 {
		return fmt.Errorf("%s has sent an invalid reply", leader)
	}
	if err := m.journal.join(a.Cluster, nil); err != nil {
		return err
	}
	return m.begin()
}

// admit executes the request of another member that wants to join the cluster. The folder of that member is empty. At
// first, the new member has no vote. Later, giveVotes gives it one.
func (m *member) admit(ctx context.Context, q *joinRequest) (*joinReply, error) {
	r := m.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return nil, errTryAgain
	}
	if !slices.Contains(m.set.Members, q.Address) {
		return nil, fmt.Errorf("%s is not in the `members` of the leader %s: give all members the same list, and restart them", q.Address, m.set.Address)
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	// The request may have been delayed. Only the member that sent it knows whether its folder is still empty.
	if a := <-m.ask([]string{q.Address}, nil); a.err != nil || a.status.Cluster != 0 {
		return nil, errTryAgain
	}
	var err error
	switch suffrage, known := suffrageOf(r, q.Address); {
	case !known:
		err = m.waitForChange(ctx, r.AddNonvoter(raft.ServerID(q.Address), raft.ServerAddress(q.Address), 0, joinTimeout))
	case suffrage == raft.Voter:
		err = m.waitForChange(ctx, r.DemoteVoter(raft.ServerID(q.Address), 0, joinTimeout))
	}
	if err != nil {
		return nil, err
	}
	signal(m.changed)
	return &joinReply{m.cluster.Load()}, nil
}

// waitForChange waits until Raft has completed a change of the members.
func (m *member) waitForChange(ctx context.Context, f raft.Future) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return m.wait(ctx, func() raft.Future { return f })
}

// suffrageOf reports whether a member belongs to the cluster, and whether it has a vote.
func suffrageOf(r *raft.Raft, address string) (s raft.ServerSuffrage, known bool) {
	for _, server := range r.GetConfiguration().Configuration().Servers {
		if string(server.Address) == address {
			return server.Suffrage, true
		}
	}
	return 0, false
}

// tend does the regular work of a member: it takes snapshots and looks for problems. On the leader, it also gives votes to
// new members, and removes former ones. It returns the pause before the next call.
func (m *member) tend(ctx context.Context, r *raft.Raft) time.Duration {
	// If one of these steps fails, the next call tries again. Raft itself shrinks the file only if it deletes entries.
	if m.journal.isBloated() && m.wait(ctx, func() raft.Future { return r.Snapshot() }) == nil && m.journal.isBloated() {
		_ = m.journal.compact()
	}
	leader := m.knownLeader()
	m.logLead(r, leader == m.set.Address)
	if leader == "" {
		m.diagnose()
		return usualPause
	}
	if leader == m.set.Address && !m.hasMajority(r) { // it may lead a cluster of its own
		m.report(m.foreignData(m.survey()))
	} else {
		m.report("")
	}
	if leader != m.set.Address {
		return usualPause
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.giveVotes(ctx, r) {
		m.removeFormer(ctx, r)
		return usualPause
	}
	return shortPause
}

// giveVotes looks for configured members without a vote, and gives a vote to those that are up to date. It returns true if
// all configured members already had a vote before this call.
func (m *member) giveVotes(ctx context.Context, r *raft.Raft) bool {
	all := true
	for _, address := range m.others {
		suffrage, known := suffrageOf(r, address)
		if known && suffrage == raft.Voter {
			continue
		}
		all = false
		a := <-m.ask([]string{address}, nil)
		id, at := raft.ServerID(address), raft.ServerAddress(address)
		switch {
		case a.err != nil || a.status.Cluster != m.cluster.Load(): // a member without data joins by itself
		case !known:
			_ = m.waitForChange(ctx, r.AddNonvoter(id, at, 0, joinTimeout)) // if this fails, the next call of giveVotes tries again
		case a.status.Last+maxEntries >= r.LastIndex():
			if m.waitForChange(ctx, r.AddVoter(id, at, 0, joinTimeout)) == nil {
				m.set.Log.Info("a proxy takes part in the Raft cluster", "member", address)
			}
		}
	}
	return all
}

// removeFormer removes members from the cluster if they are no longer in this proxy's `members`. Operators change this list
// on one proxy after the other, so the lists differ for a while. Until all configured members answer and have the same list,
// removeFormer does nothing.
func (m *member) removeFormer(ctx context.Context, r *raft.Raft) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if slices.Contains(m.set.Members, string(s.Address)) {
			continue
		}
		if found := m.survey(); len(found.silent)+len(found.different) > 0 {
			return
		}
		if m.waitForChange(ctx, r.RemoveServer(s.ID, 0, joinTimeout)) == nil {
			m.set.Log.Info("a proxy no longer takes part in the Raft cluster: it is not in topology.raft.members", "member", string(s.Address))
		}
	}
}

// findings is the result of survey: what the other members have answered.
type findings struct {
	silent    []string // members that do not answer
	cause     error    // the error of the first member that did not answer
	different []string // members whose list of `members` differs from the list of this member
	leader    string
	stranger  string   // a leader that is not one of the configured members
	clusters  []uint64 // IDs of the clusters to which the other members belong
}

// survey asks all other members for their status.
func (m *member) survey() *findings {
	f := &findings{}
	replies := m.ask(m.others, nil)
	for range m.others {
		a := <-replies
		if a.err != nil {
			f.silent = append(f.silent, a.address)
			if f.cause == nil {
				f.cause = a.err
				if network := (*net.OpError)(nil); errors.As(a.err, &network) {
					f.cause = network.Err // without the addresses, which differ each time
				}
			}
			continue
		}
		if !m.sameMembers(a.status) {
			f.different = append(f.different, a.address)
		}
		if a.status.Cluster != 0 {
			f.clusters = append(f.clusters, a.status.Cluster)
		}
		switch leader := a.status.Leader; {
		case leader != "" && !slices.Contains(m.set.Members, leader):
			f.stranger = leader
		case leader == a.address || f.leader == "": // a member knows best whether it is the leader itself
			f.leader = leader
		}
	}
	slices.Sort(f.silent)
	return f
}

// missing returns a text that names the silent members and the cause.
func (f *findings) missing() string {
	if len(f.silent) == 1 {
		return fmt.Sprintf("%s does not answer: %v", f.silent[0], f.cause)
	}
	return fmt.Sprintf("%s do not answer: %v", strings.Join(f.silent, ", "), f.cause)
}

// diagnose finds out why this member knows no leader, and reports the reason.
func (m *member) diagnose() {
	s := m.survey()
	switch foreign := m.foreignData(s); {
	case foreign != "":
		m.report(foreign)
	case s.leader+s.stranger != "" && s.leader != m.set.Address:
		m.hint.Store(&s.leader)
		m.report(fmt.Sprintf("%s, which leads the cluster, does not reach this proxy, or has other `members`", cmp.Or(s.leader, s.stranger)))
	case len(s.silent) > 0:
		m.report(s.missing())
	}
}

// foreignData returns what to do if other members belong to another cluster, and otherwise "".
func (m *member) foreignData(s *findings) string {
	if !slices.ContainsFunc(s.clusters, func(id uint64) bool { return id != m.cluster.Load() }) {
		return ""
	}
	return fmt.Sprintf("the folder %s (topology.raft.data) has data of another Raft cluster than the other members: stop this proxy, delete the folder, and start it again",
		m.journal.folder)
}

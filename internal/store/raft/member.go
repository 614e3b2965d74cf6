// Package raftstore implements store.Store within the proxies themselves, without another system. One, three or five of the
// proxies are members. The members agree on the texts with the algorithm Raft. Each member has all texts in memory, and
// keeps a journal of the changes in its data folder.
//
// The members form a cluster. When the cluster is founded, it gets a random ID. Each member stores this ID in its journal,
// and sends it with each request. So members with data of another cluster cannot take part. Raft identifies a member by its
// address.
package raftstore

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"ringmain/internal/store"
)

// Settings are the parameters of Open.
type Settings struct {
	// Address is this member's host:port. It is one of Members. If both are empty, this is the only member, and opens no port.
	Address string
	// Listen is the address on which this member listens for connections from the others. If it is "", the member listens on
	// Address.
	Listen  string
	Members []string
	// Data is the folder for the journal. If it does not exist, Open creates it. The folder above it must exist.
	Data string
	// Timeout is how long an operation waits for a leader that reaches a majority. While there is one, it waits much longer for the answer.
	Timeout time.Duration
	// ServerTLS and ClientTLS return the configurations for connections from and to other members; nil means no TLS.
	ServerTLS func() *tls.Config
	ClientTLS func(address string) *tls.Config
	Log       *slog.Logger

	// silence replaces the constant of that name unless it is 0. With it, tests keep their leader on a busy machine.
	silence time.Duration
	// network is nil, or is called before each request to another member, which fails with its error. With it, tests delay and lose requests.
	network func(ctx context.Context, to string, kind byte) error
}

// alone stands for the address of a single member that has none.
const alone = "alone"

// member is this process's part of the cluster.
type member struct {
	set     Settings
	others  []string // all members but this one
	journal *journal
	wire    *wire
	peers   *peers
	machine *machine
	memory  *memory
	stop    context.CancelFunc
	running sync.WaitGroup // the goroutines that execute the methods run and attend
	work    sync.WaitGroup // all other goroutines; each of them ends by itself
	errands sync.Map       // has a key for each errand that is running

	raft     atomic.Pointer[raft.Raft] // nil until this member belongs to a cluster
	cluster  atomic.Uint64             // the cluster's ID, or 0 until this member belongs to a cluster
	office   atomic.Pointer[office]    // the latest one, unless it has failed
	yielding atomic.Int32              // above 0 while this member hands over the lead, and adds no entries
	contact  atomic.Pointer[contact]   // never nil
	hint     atomic.Pointer[string]    // the leader according to other members, nil or "" if unknown
	trouble  atomic.Pointer[string]    // why there is no leader, "" if unknown
	changing sync.Mutex                // held while this member, as the leader, changes the list of members
	changed  chan struct{}             // a value in this channel ends the pause of the method run
	news     chan struct{}             // likewise for the method attend
	election election
	disks    disks
	trials   trials
	watch    watch // only run uses it
}

// Open makes this process a member, and returns the Store. The other members need not be reachable yet.
func Open(set Settings) (store.Store, error) {
	if set.Address == "" {
		set.Address, set.Members = alone, []string{alone}
	}
	j, err := openJournal(set.Data, set.Address, set.Log)
	if err != nil {
		return nil, fmt.Errorf("topology.raft.data: %w", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	m := &member{set: set, journal: j, machine: &machine{}, stop: stop, changed: make(chan struct{}, 1), news: make(chan struct{}, 1),
		election: election{asked: map[string]time.Duration{}, granted: map[string]bool{}}, watch: newWatch(set.Log)}
	m.memory = newMemory(m.machine)
	m.trials.by = map[string]*trialRequest{}
	m.contact.Store(&contact{})
	for _, address := range set.Members {
		if address != set.Address {
			m.others = append(m.others, address)
		}
	}
	m.wire = newWire(&set, &m.cluster, m.answer)
	m.peers, m.wire.receive = m.wire.peers, m.receive
	if j.identity().Cluster != 0 {
		err = m.begin()
	}
	if err == nil && set.Address != alone {
		err = m.wire.listen()
	}
	if err != nil {
		_ = m.Close()
		return nil, err
	}
	m.running.Go(func() { m.run(ctx) })
	m.running.Go(func() { m.attend(ctx) })
	return m, nil
}

// begin starts Raft with the state in the journal. The journal must already have the ID of a cluster.
func (m *member) begin() error {
	m.cluster.Store(m.journal.identity().Cluster)
	m.machine.begin(m.cluster.Load())
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger, cfg.ShutdownOnRemove, cfg.NoLegacyTelemetry = raft.ServerID(m.set.Address), libraryLog(m.set.Log), false, true
	cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = libraryTimeout, libraryTimeout, libraryTimeout
	cfg.MaxAppendEntries = maxEntries
	cfg.CommitTimeout = silence // only the leader's registers are read, so the others need not learn quickly what is committed
	// Raft takes no snapshots by itself. tend makes Raft take a snapshot when the journal has grown enough. If a member
	// lacks more than the last TrailingLogs entries, the leader sends it the latest snapshot instead, because snapshots
	// are small.
	cfg.SnapshotThreshold, cfg.TrailingLogs = 1<<62, 4*maxEntries
	r, err := raft.NewRaft(cfg, m.machine, m.journal, m.journal, m.journal, m.wire)
	if err != nil {
		return fmt.Errorf("topology.raft.data: %w", m.journal.damaged(err))
	}
	m.raft.Store(r)
	m.wake()
	return nil
}

// Close implements store.Store. If this member is the leader, it first hands over this role. Before the call, all
// operations on this member's registers must have ended.
func (m *member) Close() error {
	r := m.raft.Load()
	if m.knownLeader() == m.set.Address {
		voters, _ := m.otherVoters(r)
		voters = slices.DeleteFunc(voters, m.peers.isSilent)
		if quick := slices.DeleteFunc(slices.Clone(voters), func(address string) bool { return m.peers.diskOf(address).isSlow() }); len(quick) > 0 {
			voters = quick
		}
		m.handOver(context.Background(), r, voters)
	}
	m.stop()
	// When the journal has stopped, Raft may believe that a new term is stored, although it is not. Other members must not
	// rely on a term that this member will forget. So Close closes the connections first.
	m.wire.close()
	m.journal.stop()
	// If Raft ended now, some pending requests might never get an answer. A leader answers them all when it becomes a follower.
	if r != nil {
		m.followNobody(context.Background(), r.CurrentTerm())
	}
	m.running.Wait()
	m.work.Wait()
	if r = m.raft.Load(); r != nil {
		_ = r.Shutdown().Error() // is always nil
	}
	return m.journal.close()
}

// leader returns the address of the leader, or "" if it is unknown.
func (m *member) leader() string {
	if address := m.knownLeader(); address != "" {
		return address
	}
	if hint := m.hint.Load(); hint != nil && *hint != m.set.Address {
		return *hint
	}
	return ""
}

// status is what a member tells the others about itself.
type status struct {
	Members []string // as configured
	Cluster uint64   // 0: this member has no data yet
	Leader  string
	Term    uint64
	Last    uint64 // index of the last entry in the journal
	Memos   []memo `json:",omitempty"`
}

// statusRequest is the body of a request for the status, which may also be null.
type statusRequest struct {
	// Memos is set by a new leader.
	Memos bool
	// Cluster is the ID of its cluster, because members of other clusters may ask for the status, too.
	Cluster uint64
}

func (m *member) status(q *statusRequest) (*status, error) {
	s := &status{Members: m.set.Members}
	if r := m.raft.Load(); r != nil {
		// Not m.leader(), because its result may come from another member.
		s.Leader, s.Cluster, s.Term, s.Last = m.knownLeader(), m.cluster.Load(), r.CurrentTerm(), r.LastIndex()
	}
	if q.Memos && q.Cluster == s.Cluster {
		s.Memos = m.memory.all()
	}
	return s, nil
}

// sameMembers reports whether another member has the same list of members in its configuration, in any order.
func (m *member) sameMembers(other *status) bool {
	return slices.Equal(slices.Sorted(slices.Values(m.set.Members)), slices.Sorted(slices.Values(other.Members)))
}

// reply is a member's answer to a request for its status, or the error if there is no answer.
type reply struct {
	address string
	status  *status
	err     error
}

// ask asks members for their status. q may be nil. The channel gets one reply for each member, which is an error if it stays silent.
func (m *member) ask(addresses []string, q *statusRequest) <-chan reply {
	replies := make(chan reply, len(addresses))
	for _, address := range addresses {
		m.work.Go(func() {
			r := reply{address: address, status: &status{}}
			r.err = m.wire.call(context.Background(), address, askStatus, q, r.status)
			replies <- r
		})
	}
	return replies
}

// answer executes a request of another member.
func (m *member) answer(ctx context.Context, kind byte, body []byte) (any, error) {
	switch kind {
	case askStatus:
		return decoded(body, m.status)
	case askHeartbeat:
		return decoded(body, m.answerHeartbeat)
	case askTrial:
		return m.answerTrial(ctx), nil
	case askJoin:
		return decoded(body, func(r *joinRequest) (any, error) { return m.admit(ctx, r) })
	case askRegister:
		return decoded(body, func(r *request) (any, error) { return m.execute(ctx, r) })
	}
	return nil, unknownKind(kind)
}

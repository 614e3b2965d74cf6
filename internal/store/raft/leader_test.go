package raftstore

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"ringmain/internal/store/delay"
)

// standStill stops the heartbeats, the elections and the clock of members for a while, which all need one lock.
func standStill(d time.Duration, members ...*member) {
	for _, m := range members {
		m.peers.mu.Lock()
		defer m.peers.mu.Unlock()
	}
	time.Sleep(d)
}

func TestLeaderStaysWhenAllStandStill(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.members[c.leader()]
	follower := c.anyOf(c.leader())
	term := leader.raft.Load().CurrentTerm()
	c.use(func(context.Context, int, int, byte) error { return errSilent })
	standStill(3*silence, c.members...)
	if follower.knownLeader() == "" {
		t.Error("a follower has given up its leader before it could read anything")
	}
	c.network.Store(nil)
	put(t, follower, "x", "after")
	if now, leads := termOf(leader.raft.Load()); !leads || now != term {
		t.Errorf("the leader of term %d is in term %d, and leads: %v", term, now, leads)
	}
}

func TestStarvedFollowerGivesUpALeaderThatIsSilentForLongerThanItsOwnStandstills(t *testing.T) {
	const standstill = 800 * time.Millisecond
	for name, test := range map[string]struct {
		silent, awake time.Duration
		givesUp       bool
	}{
		"the leader may have stood still, too": {standstill + silence - time.Millisecond, readingTime, false},
		"a heartbeat may be unread":            {time.Minute, 0, false},
		"the leader is dead":                   {standstill + silence, readingTime, true},
	} {
		m, now := &member{peers: newPeers(&Settings{})}, time.Now()
		m.errands.Store(errand{"doubt", testAddress}, nil) // the question is unanswered
		m.contact.Store(&contact{leader: testAddress, at: now.Add(-test.silent)})
		m.follow(t.Context(), wakefulness{now: now, woke: now.Add(-test.awake), standstill: standstill})
		if givesUp := m.contact.Load().leader == ""; givesUp != test.givesUp {
			t.Errorf("%s: the follower gives up: %v", name, givesUp)
		}
	}
}

func TestFollowerAsksBeforeItGivesUpItsLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	term := c.members[leader].raft.Load().CurrentTerm()
	var questions atomic.Int32
	c.use(func(_ context.Context, from, to int, kind byte) error {
		if from == leader {
			return errSilent
		}
		if to == leader && kind == askStatus {
			questions.Add(1)
		}
		return nil
	})
	eventually(t, "the followers have asked several times", func() bool { return questions.Load() >= 8 })
	if now := c.anyOf(leader).raft.Load().CurrentTerm(); now != term {
		t.Errorf("the term has grown from %d to %d", term, now)
	}
}

func TestFollowerGivesUpALeaderThatAnswersButSendsNothing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	follower := c.followers(leader)[0]
	c.use(func(_ context.Context, from, to int, _ byte) error {
		if from == leader && to == follower { // with the other follower, the library has no reason to step down
			return errSilent
		}
		return nil
	})
	m := c.members[follower]
	eventually(t, "the follower gives up", func() bool { return m.contact.Load().leader != c.sets[leader].Address })
}

func TestLateAnswerGivesItsMemberMoreTime(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	m, slow, prompt := c.members[0], c.sets[1].Address, c.sets[2].Address
	c.use(func(ctx context.Context, from, to int, kind byte) error {
		for began := m.peers.clock.Now(); from == 0 && to == 1 && kind == askStatus && m.peers.clock.Now()-began < 2*silence && pause(ctx); {
		}
		return nil
	})
	succeed(t, m.wire.call(t.Context(), slow, askStatus, nil, &status{}))
	if m.peers.limit(slow) <= m.peers.limit(prompt) {
		t.Errorf("the slow member may be silent for %v, and the prompt one for %v", m.peers.limit(slow), m.peers.limit(prompt))
	}
}

// All requests are so late that the two members always canvass each other at the same time.
func TestElectionEndsAlthoughAllRequestsCross(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	put(t, c.members[0], "x", "kept")
	leader := c.leader()
	c.awaitSameEntries()
	c.use(func(_ context.Context, from, to int, _ byte) error {
		if from == leader || to == leader {
			return errSilent
		}
		const period = 3 * delay.Tick
		time.Sleep(period - time.Duration(time.Now().UnixNano())%period)
		return nil
	})
	expect(t, c.members[c.successorOf(leader)], "x", "kept")
}

func TestOnlyOneOfTwoCrossingCanvassesSucceeds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	c.awaitSameEntries()
	c.use(func(ctx context.Context, from, to int, kind byte) error {
		if from != leader && to != leader && kind == raftPreVote {
			<-ctx.Done()
		}
		return errSilent
	})
	first, second := c.members[c.followers(leader)[0]], c.members[c.followers(leader)[1]]
	grants := func(m, candidate *member) bool {
		q := &raft.RequestPreVoteRequest{RPCHeader: headerOf(candidate.set.Address), Term: candidate.raft.Load().CurrentTerm() + 1}
		q.LastLogIndex, q.LastLogTerm = candidate.journal.lastEntry()
		a, err := m.answerCanvass(t.Context(), m.raft.Load(), q)
		succeed(t, err)
		return a.(*raft.RequestPreVoteResponse).Granted
	}
	eventually(t, "both have given up the leader", func() bool { return first.knownLeader()+second.knownLeader() == "" })
	eventually(t, "only the first gets the other's pre-vote", func() bool { return !grants(first, second) && grants(second, first) })
}

func TestCandidateCanBeginAnotherElection(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	i := c.followers(c.leader())[0]
	m, r := c.members[i], c.members[i].raft.Load()
	c.isolate(i)
	eventually(t, "the member has given up its leader", func() bool { return m.knownLeader() == "" })
	term := r.CurrentTerm()
	m.stand(t.Context(), r, term)
	eventually(t, "it is a candidate", func() bool { return r.CurrentTerm() > term && r.State() == raft.Candidate })
	term = r.CurrentTerm()
	if m.stand(t.Context(), r, term); r.CurrentTerm() == term {
		t.Error("its first election goes on")
	}
}

// The followers have the last change, but only the leader knows that it is committed.
func TestNewLeaderReadsNothingBeforeItHasAppliedAllChanges(t *testing.T) {
	t.Parallel()
	c := startImpatient(t)
	leader := c.leader()
	put(t, c.members[leader], "x", "last")
	c.use(func(_ context.Context, from, to int, kind byte) error {
		if from == leader || to == leader || kind == raftAppend {
			return errSilent
		}
		return nil
	})
	m := c.members[c.successorOf(leader)]
	ctx, cancel := context.WithTimeout(t.Context(), silence)
	defer cancel()
	if text, _, err := m.Register("x").Load(ctx); err == nil {
		t.Errorf("a leader that has committed nothing reads %q", text)
	}
	c.isolate(leader)
	if text, _ := load(t, m.Register("x")); text != "last" {
		t.Errorf("the text is %q", text)
	}
}

func TestLoadOfAFollowerNeedsNoQuestionOfTheLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	put(t, c.members[0], "x", "text")
	leader := c.leader()
	c.use(func(_ context.Context, from, _ int, kind byte) error {
		if from == leader && kind == askStatus {
			return errSilent
		}
		return nil
	})
	expect(t, c.anyOf(leader), "x", "text")
}

func TestOnlyAVoterOfTheSameClusterAndTermIsAWitness(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	m, other := c.members[leader], c.anyOf(leader).set.Address
	c.isolate(leader)
	r, cluster := m.raft.Load(), m.cluster.Load()
	term := r.CurrentTerm()
	for w, counts := range map[witness]bool{
		{other, cluster, term}:         true,
		{other, cluster, term + 1}:     false,
		{other, cluster, term - 1}:     false,
		{other, cluster + 1, term}:     false,
		{"10.0.0.9:1", cluster, term}:  false,
		{m.set.Address, cluster, term}: false,
	} {
		if m.confirm(t.Context(), r, term, &w) != counts {
			t.Errorf("%+v: want %v", w, counts)
		}
	}
}

// One leader after the other is cut off, and does not notice it. No member may read a number below one that had been acknowledged.
func TestNoOldTextIsReadWhileLeadersAreCutOff(t *testing.T) {
	t.Parallel()
	c := startImpatient(t)
	var acknowledged atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, m := range c.members {
		clients.Go(func() {
			for r := m.Register("n"); pause(ctx); {
				least := acknowledged.Load()
				text, revision, err := r.Load(ctx)
				if err != nil {
					continue
				}
				n, _ := strconv.ParseInt(text, 10, 64)
				if n < least {
					t.Errorf("%s reads %d after %d was acknowledged", m.set.Address, n, least)
				}
				if _, swapped, _ := r.Swap(ctx, revision, strconv.FormatInt(n+1, 10)); swapped {
					acknowledged.CompareAndSwap(least, n+1)
				}
			}
		})
	}
	for leader, round := c.leader(), 0; round < 3; round++ {
		c.isolate(leader)
		deposed := c.members[leader]
		leader = c.successorOf(leader)
		before := acknowledged.Load()
		eventually(t, "the others count on", func() bool { return acknowledged.Load() > before+3 })
		c.network.Store(nil)
		eventually(t, "the former leader follows", func() bool { return deposed.leader() != deposed.set.Address })
	}
}

package quorums

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/dbkey"
)

// CounterFunc gets a counter, whose value is nil if it has been deleted. Its error ends the work of its caller.
type CounterFunc = func(database int, key string, value *int64) error

// ReadCounters passes each counter of a persistent quorum in cfg to found, as a counter.Survey does. It needs a majority of the servers,
// and no running proxy. id is the quorum's random name, and fence its highest fencing number.
func ReadCounters(ctx context.Context, cfg *config.Config, name string, found CounterFunc) (id string, fence int64, err error) {
	nodes := cfg.Quorums[name].Nodes
	s := &surveyed{readers: make([]*voting.Reader, len(nodes)), reasons: make([]string, len(nodes)), answers: make(chan func(), len(nodes))}
	for i := range nodes {
		client, err := patientClient(cfg, name, i)
		if err != nil {
			s.work.Wait()
			return "", 0, err
		}
		defer func() { _ = client.Close() }()
		s.work.Go(func() {
			var err error
			if s.readers[i], err = voting.NewReader(AskThrough(ctx, client), i, cfg.Quorums[name].SetHash()); err != nil {
				s.reasons[i] = err.Error()
			}
		})
	}
	s.work.Wait()
	id = s.keepMajority()
	fence, err = s.run(found)
	if errors.Is(err, counter.ErrNoMajority) {
		var reasons []string
		for i, reason := range s.reasons {
			if reason != "" {
				reasons = append(reasons, nodes[i]+" "+reason)
			}
		}
		err = fmt.Errorf("%w: %s", err, strings.Join(reasons, "; "))
	}
	return id, fence, err
}

// surveyed is the servers of ReadCounters. The slices are by the servers' indexes.
type surveyed struct {
	// readers has nil for a server that does not count, and reasons says why.
	readers []*voting.Reader
	reasons []string
	// answers has the callbacks for run. Each server has at most one request in progress.
	answers chan func()
	work    sync.WaitGroup
}

// keepMajority returns the random name that most servers have, and drops the readers that must not be counted with these.
func (s *surveyed) keepMajority() (id string) {
	servers := map[string]int{}
	for _, r := range s.readers {
		if r == nil {
			continue
		}
		if servers[r.Set]++; servers[r.Set] > servers[id] {
			id = r.Set
		}
	}
	all := slices.Clone(s.readers)
	for i, r := range all {
		switch {
		case r == nil:
		case r.Set != id:
			s.readers[i], s.reasons[i] = nil, "belongs to another quorum than the others"
		case slices.ContainsFunc(all, r.IsReplaced):
			s.readers[i], s.reasons[i] = nil, "has been replaced, and lacks the writes since"
		}
	}
	return id
}

// run is the event loop of a survey.
func (s *surveyed) run(found CounterFunc) (fence int64, err error) {
	defer s.work.Wait()
	survey := &counter.Survey{Servers: len(s.readers), Ask: s.ask, Fences: lock.FenceRegisters}
	survey.Found = func(name string, n int64) error {
		database, key := dbkey.Split(name)
		return found(database, key, &n)
	}
	survey.Deleted = func(name string) error {
		database, key := dbkey.Split(name)
		return found(database, key, nil)
	}
	ended := false
	survey.Run(func(n int64, failure error) { fence, err, ended = n, failure, true })
	for !ended {
		(<-s.answers)()
	}
	return fence, err
}

func (s *surveyed) ask(server int, script *counter.SurveyScript, keys, args []string, done func(voting.Answer)) {
	r := s.readers[server]
	if r == nil {
		done(voting.Answer{Outcome: voting.NotDone})
		return
	}
	s.work.Go(func() {
		a := r.Read(script.Body, keys, args)
		s.answers <- func() {
			s.reasons[server] = a.Reason
			done(a)
		}
	})
}

package admin

import (
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/state"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// readingAt returns a reading of the healthy pool main with the servers a, b and c, after the edits.
func readingAt(seconds int, edits ...func(*findings.Reading)) *findings.Reading {
	r := &findings.Reading{At: noon.Add(time.Duration(seconds) * time.Second), Pools: []api.PoolState{{Name: "main"}}, Servers: map[api.Server]findings.ServerReading{}}
	for _, name := range []string{"a", "b", "c"} {
		r.Pools[0].Servers = append(r.Pools[0].Servers, api.ServerState{Node: name, Address: name + ":6379", State: "up"})
	}
	for _, edit := range edits {
		edit(r)
	}
	r.AddStates()
	return r
}

func inState(server int, word, reason string) func(*findings.Reading) {
	return func(r *findings.Reading) {
		s := &r.Pools[0].Servers[server]
		s.State, s.Reason, s.Since = word, reason, r.At.Add(-time.Second)
		s.Condition = state.Condition{}.Decoded(reason)
	}
}

func reporting(node string, s findings.ServerReading) func(*findings.Reading) {
	return func(r *findings.Reading) {
		s.ReportedAt = r.At
		r.Servers[api.Server{Pool: "main", Node: node}] = s
	}
}

func filled(percent, evictions int64) findings.ServerReading {
	return findings.ServerReading{Usage: api.Usage{Memory: &percent, MemoryLimit: new(int64(100)), Evictions: &evictions}}
}

func withQuorum(states ...string) func(*findings.Reading) {
	return func(r *findings.Reading) {
		q := findings.Quorum{Name: "safe", Majority: len(states)/2 + 1}
		for i, word := range states {
			q.Servers = append(q.Servers, findings.QuorumServer{Node: string(rune('x' + i)), State: word, Reason: "is out"})
			if word == "votes" {
				q.Voting++
			}
		}
		r.Quorums = append(r.Quorums, q)
	}
}

func withMove(s move.Status) func(*findings.Reading) {
	return func(r *findings.Reading) { r.Pools[0].Move = &s }
}

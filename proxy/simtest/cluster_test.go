package simtest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"ringmain/resp"
)

const appendScript = "return redis.call('append', KEYS[1], ARGV[1])"

// newClusterClient makes a client with about n random commands on its own keys. Its twin, a single Redis, shows the
// replies that it must get: they depend on the order in which the commands on each key are executed.
func newClusterClient(s *scene, number, n int) *pipeliner {
	t := &pipeliner{s: s, address: proxyAddress(number % len(s.loops))}
	single := newTwin(s)
	add := func(commands ...[]string) {
		for _, args := range commands {
			t.request = resp.AppendCommand(t.request, args...)
			t.expected = append(t.expected, exchange{args: args, reply: single.reply(args)})
		}
	}
	add([]string{"SCRIPT", "LOAD", appendScript})
	digest := string(t.expected[0].reply[5:45])
	for len(t.expected) < n {
		rng := s.w.Rand()
		tag := hashTags[rng.IntN(len(hashTags))]
		switch rng.IntN(16) {
		case 0: // keys of several hash slots
			other := keyOf(number, hashTags[rng.IntN(len(hashTags))], rng.IntN(4))
			add([][]string{
				{"MGET", keyOf(number, tag, 0), other, keyOf(number, tag, 1)},
				{"MSET", keyOf(number, tag, 0), "x", other, "y", keyOf(number, tag, 1), "z"},
				{"DEL", keyOf(number, tag, 2), other},
			}[rng.IntN(3)])
		case 1, 2:
			add([]string{"MULTI"})
			for range 1 + rng.IntN(4) {
				if s.cores[0].SplitTransactions != nil {
					tag = hashTags[rng.IntN(len(hashTags))]
				}
				add(clusterCommand(rng, number, tag, digest))
			}
			add([]string{"EXEC"})
		default:
			add(clusterCommand(rng, number, tag, digest))
		}
	}
	return t
}

// partOf returns a number in the form in which clients append it to keys. It sometimes has so many leading zeros that Ringmain
// needs a copy of the request: the notes in reply slots only have room for short ones.
func partOf(rng *rand.Rand, n int) string { return fmt.Sprintf("%0*d,", 1+rng.IntN(2)*128, n) }

// clusterCommand returns a random command on the client's keys with a hash tag.
func clusterCommand(rng *rand.Rand, client int, tag, digest string) []string {
	key := func() string { return keyOf(client, tag, rng.IntN(4)) }
	part := partOf(rng, rng.IntN(1000))
	switch rng.IntN(16) {
	case 0:
		return []string{"SET", key(), part}
	case 1, 2:
		return []string{"GET", key()}
	case 3, 4:
		return []string{"INCR", keyOf(client, tag, 9)}
	case 5:
		return []string{"MGET", key(), key(), key()}
	case 6:
		return []string{"MSET", key(), part, key(), part + "2", key(), part + "3"}
	case 7:
		return []string{"DEL", key()}
	case 8:
		return []string{"DEL", key(), key()}
	case 9:
		return []string{"EVAL", appendScript, "1", key(), part}
	case 10:
		return []string{"EVALSHA", digest, "1", key(), part}
	}
	return []string{"APPEND", key(), part}
}

// runInCluster runs clients that pipeline about n commands each, while hash slots move.
func runInCluster(seed uint64, trace io.Writer, t tap, clients, n int) error {
	return newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), cluster: true, near: nearOn(seed), tap: t}).pipelineInCluster(clients, n)
}

// pipelineInCluster is runInCluster for a given scene.
func (s *scene) pipelineInCluster(clients, n int) error {
	rng := s.w.Rand()
	for _, host := range s.servers { // some links are slow, but not enough for a timeout
		s.w.Slow(proxyHost, host.Loop.Host(), 1+float64(rng.IntN(4)))
		s.w.Slow(host.Loop.Host(), proxyHost, 1+float64(rng.IntN(4)))
	}
	var all []*pipeliner
	for i := range clients {
		t := newClusterClient(s, i, n)
		all = append(all, t)
		t.start()
	}
	s.nodes.reshard()
	for i, t := range all {
		s.w.RunUntil(func() bool { return t.fault != nil || t.next == len(t.expected) }, time.Minute)
		switch {
		case t.fault != nil:
			return fmt.Errorf("client %d: %w", i, t.fault)
		case t.next < len(t.expected):
			return fmt.Errorf("client %d has %d of %d replies after a minute", i, t.next, len(t.expected))
		}
	}
	s.nodes.stopped = true
	s.run(time.Second) // to catch surplus replies
	for i, t := range all {
		if t.fault != nil {
			return fmt.Errorf("client %d: %w", i, t.fault)
		}
		t.conn.CloseAfterFlush()
	}
	s.run(time.Second)
	return s.idle()
}

func TestClientsOfAClusterGetTheRepliesOfOneRedisWhileHashSlotsMove(t *testing.T) {
	explore(t, costlySeeds(300, 40_000), func(seed uint64, trace io.Writer) error { return runInCluster(seed, trace, nil, 3, 100) })
}

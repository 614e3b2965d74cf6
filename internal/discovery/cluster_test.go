package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"ringmain/internal/pace"
)

// list is a reply to CLUSTER SHARDS or CLUSTER SLOTS.
type list = []any

// shard returns a part of the reply to CLUSTER SHARDS.
func shard(slots list, nodes ...any) any { return list{"slots", slots, "nodes", nodes} }

func node(endpoint any, port int64, role, health string) any {
	return list{"id", fmt.Sprint("id", port), "port", port, "ip", "10.9.9.9", "endpoint", endpoint, "role", role, "replication-offset", int64(1), "health", health}
}

func readShards(reply any, sender string, tls bool) (*ClusterMap, error) {
	r := &ClusterReport{Sender: sender, TLS: tls}
	if err := r.ReadShards(reply); err != nil {
		return nil, err
	}
	return r.Map()
}

func readSlots(reply any, sender string) (*ClusterMap, error) {
	r := &ClusterReport{Sender: sender}
	if err := r.ReadSlots(reply); err != nil {
		return nil, err
	}
	return r.Map()
}

func TestShardsTellTheOwnersOfHashSlots(t *testing.T) {
	m, err := readShards(list{
		shard(list{int64(0), int64(99), int64(200), int64(16383)}, node("b.example", 7001, "master", "fail"), node("b.example", 7002, "master", "online")),
		shard(list{int64(100), int64(199)}, node("10.0.0.1", 7003, "replica", "online"), node("", 7004, "master", "online")),
		shard(list{}, node("10.0.0.5", 7005, "master", "online")), // has joined, but owns nothing yet
	}, "10.0.0.9:7000", false)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"10.0.0.5:7005", "10.0.0.9:7004", "b.example:7002"}; !slices.Equal(m.Primaries, want) {
		t.Errorf("the primaries are %v, want %v", m.Primaries, want)
	}
	for slot, want := range map[int]string{0: "b.example:7002", 99: "b.example:7002", 100: "10.0.0.9:7004", 199: "10.0.0.9:7004", 16383: "b.example:7002"} {
		if got := m.Primaries[m.Owners[slot]]; got != want {
			t.Errorf("hash slot %d belongs to %s, want %s", slot, got, want)
		}
	}
}

func TestMapHasReplicasOfEachPrimary(t *testing.T) {
	shards, err := readShards(list{
		shard(list{int64(0), int64(99)}, node("h", 3, "replica", "online"), node("h", 1, "master", "online"), node("h", 4, "replica", "fail")),
		shard(list{int64(100), int64(16000)}, node("h", 2, "master", "online")),
	}, "a:1", false)
	if err != nil {
		t.Fatal(err)
	}
	slots, err := readSlots(list{
		list{int64(0), int64(99), list{"h", int64(1), "id1"}, list{"h", int64(4), "id4"}, list{"h", int64(3), "id3"}},
		list{int64(100), int64(16000), list{"h", int64(2), "id2"}},
	}, "a:1")
	if err != nil {
		t.Fatal(err)
	}
	for name, m := range map[string]*ClusterMap{"CLUSTER SHARDS": shards, "CLUSTER SLOTS": slots} {
		if primary, replicas := m.OwnerOf(99); primary != "h:1" || !slices.Equal(replicas, []string{"h:3", "h:4"}) {
			t.Errorf("%s: hash slot 99 is on %s, with the replicas %v", name, primary, replicas)
		}
		if primary, replicas := m.OwnerOf(100); primary != "h:2" || len(replicas) > 0 {
			t.Errorf("%s: hash slot 100 is on %s, with the replicas %v", name, primary, replicas)
		}
		if primary, _ := m.OwnerOf(16001); primary != "" {
			t.Errorf("%s: hash slot 16001 is on %s", name, primary)
		}
		if got := m.HashSlots(); !slices.Equal(got, []int{100, 15901}) {
			t.Errorf("%s: the primaries own %v hash slots", name, got)
		}
	}
}

func TestNodesWithTLSHaveAnotherPort(t *testing.T) {
	both := list{"port", int64(7001), "tls-port", int64(7002), "endpoint", "h", "role", "master", "health", "online"}
	only := list{"tls-port", int64(7002), "endpoint", "h", "role", "master", "health", "online"}
	for _, test := range []struct {
		node any
		tls  bool
		want string
	}{{both, false, "h:7001"}, {both, true, "h:7002"}, {only, false, "h:7002"}} {
		m, err := readShards(list{shard(list{int64(0), int64(16383)}, test.node)}, "a:1", test.tls)
		if err != nil || m.Primaries[0] != test.want {
			t.Errorf("%v with TLS %v: %v %v, want %s", test.node, test.tls, m, err, test.want)
		}
	}
}

func TestSlotsTellTheOwnersOfHashSlots(t *testing.T) {
	m, err := readSlots(list{
		list{int64(0), int64(8000), list{"10.0.0.1", int64(7001), "id7001"}, list{"10.0.0.2", int64(7002), "id7002"}},
		list{int64(8001), int64(16383), list{nil, int64(7003), "id7003"}},
	}, "10.0.0.9:7000")
	if err != nil || m.Primaries[m.Owners[8000]] != "10.0.0.1:7001" || m.Primaries[m.Owners[8001]] != "10.0.0.9:7003" || len(m.Nodes) != 3 {
		t.Errorf("%+v, %v", m, err)
	}
}

func TestInvalidMapsAreRefused(t *testing.T) {
	whole := list{int64(0), int64(16383)}
	for name, reply := range map[string]any{
		"no array":       "OK",
		"no slots":       list{shard(list{}, node("h", 1, "master", "online"))},
		"no port":        list{shard(whole, node("h", 0, "master", "online"))},
		"no such slot":   list{shard(list{int64(0), int64(16384)}, node("h", 1, "master", "online"))},
		"reversed range": list{shard(list{int64(5), int64(4)}, node("h", 1, "master", "online"))},
		"invalid host":   list{shard(whole, node("h\r\n", 1, "master", "online"))},
	} {
		if m, err := readShards(reply, "a:1", false); err == nil {
			t.Errorf("%s: accepted as %v", name, m.Primaries)
		}
	}
}

func TestOlderMapsOfAClusterAreIgnored(t *testing.T) {
	answers := map[string]*ClusterMap{}
	c := NewCluster(ClusterSettings{World: pace.Real{}, Seeds: []string{"a"}, Interval: time.Hour, Log: slog.New(slog.DiscardHandler),
		Ask: func(_ context.Context, address string) (*ClusterMap, error) {
			if m := answers[address]; m != nil {
				return m, nil
			}
			return nil, errors.New("refused")
		}})
	at := func(epoch uint64, primary string) *ClusterMap {
		return &ClusterMap{Epoch: epoch, Primaries: []string{primary}, Nodes: []string{"a", "b"}}
	}
	if c.Ask(t.Context()) != nil || c.Map() != nil {
		t.Error("there is a map before a node has answered")
	}
	answers["a"] = at(3, "a")
	if m := c.Ask(t.Context()); m == nil || m.Primaries[0] != "a" {
		t.Errorf("the first map is %v", m)
	}
	answers["b"] = at(4, "b") // after a failover, of which a knows nothing yet
	if m := c.Ask(t.Context()); m == nil || m.Primaries[0] != "b" {
		t.Errorf("the map after a failover is %v", m)
	}
	delete(answers, "b")
	confirmed := c.confirmed
	if m := c.Ask(t.Context()); m != nil {
		t.Errorf("an older map is used: %v", m)
	}
	if c.confirmed != confirmed {
		t.Error("an older map counts as a confirmation of the current one")
	}
	if answers["b"] = at(4, "b"); c.Ask(t.Context()) != nil || c.confirmed == confirmed {
		t.Error("an equal map does not count as a confirmation of the current one")
	}
}

func TestAnOlderMapReplacesTheCurrentOneOnlyIfAllNodesKeepReportingIt(t *testing.T) {
	answer := &ClusterMap{Epoch: 4, Primaries: []string{"b"}, Nodes: []string{"a"}}
	c := NewCluster(ClusterSettings{World: pace.Real{}, Seeds: []string{"a"}, Interval: time.Hour, Log: slog.New(slog.DiscardHandler),
		Ask: func(context.Context, string) (*ClusterMap, error) { return answer, nil }})
	c.Ask(t.Context())
	current, older := answer, &ClusterMap{Epoch: 3, Primaries: []string{"a"}, Nodes: []string{"a"}}
	asks := func(n int) (changed bool) {
		for range n {
			changed = changed || c.Ask(t.Context()) != nil
		}
		return changed
	}
	for range 3 {
		if answer = older; asks(acceptOlderAt) {
			t.Fatal("an older map is used although the current one was confirmed in the meantime")
		}
		answer = current
		asks(1)
	}
	if answer = older; !asks(acceptOlderAt + 1) {
		t.Error("the older map is never used")
	}
}

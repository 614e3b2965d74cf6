package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/pace"
)

// replyOf turns a text such as `[slots [0 5] nodes [[id a port 1 ip _]]]` into a reply. _ is the empty string.
func replyOf(text string) any {
	open := []list{nil}
	for word := range strings.FieldsSeq(strings.NewReplacer("[", " [ ", "]", " ] ").Replace(text)) {
		var value any = strings.Trim(word, "_")
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			value = n
		}
		switch {
		case word == "[":
			open = append(open, list{})
			continue
		case word == "]" && len(open) > 1:
			value, open = open[len(open)-1], open[:len(open)-1]
		case word == "nil":
			value = nil
		}
		open[len(open)-1] = append(open[len(open)-1], value)
	}
	return open[0]
}

// shardText returns a shard for replyOf. Each node is "id endpoint ip port role health".
func shardText(slots string, nodes ...string) string {
	text := "[slots [" + slots + "] nodes ["
	for _, n := range nodes {
		f := strings.Fields(n)
		text += fmt.Sprintf("[id %s endpoint %s ip %s role %s health %s ", f[0], f[1], f[2], f[4], f[5])
		if f[3] != "0" {
			text += "port " + f[3]
		}
		text += "]"
	}
	return text + "]]"
}

// nodeLine returns a line of CLUSTER NODES.
func nodeLine(id, address, flags, primary, slots string) string {
	return fmt.Sprintf("%s %s@1 %s %s 0 0 1 connected %s\n", id, address, flags, primary, slots)
}

// mapOf reads the replies of the node sender:1. It uses slots if shards is "".
func mapOf(shards, slots, nodes string) (*ClusterMap, error) {
	r := &ClusterReport{Sender: "sender:1"}
	read, reply := r.ReadShards, shards
	if shards == "" {
		read, reply = r.ReadSlots, slots
	}
	if err := read(replyOf(reply)); err != nil {
		return nil, err
	}
	r.ReadNodes(nodes)
	return r.Map()
}

// describe lists each primary with the number of its hash slots, and its replicas.
func describe(m *ClusterMap) string {
	var parts []string
	for i, n := range m.HashSlots() {
		text := fmt.Sprintf("%s=%d", m.Primaries[i], n)
		for _, r := range m.Replicas {
			if r.Primary == i {
				text += "+" + r.Address
			}
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " ")
}

var (
	shardA = shardText("0 9999", "a a a 1 master online")
	shardB = shardText("10000 16383", "b b b 1 master online")
	lineA  = nodeLine("a", "a:1", "myself,master", "-", "0-9999")
	lineB  = nodeLine("b", "b:1", "master", "-", "10000-16383")
)

var oddClusters = []struct{ name, shards, slots, nodes, want string }{
	{name: "a replica without an address", want: "a:1=10000 b:1=6384+r:1",
		shards: shardA + shardText("10000 16383", "x _ _ 0 replica online", "b b b 1 master online", "r r r 1 replica loading")},
	{name: "an empty primary without an address", want: "a:1=10000 b:1=6384", shards: shardA + shardB + shardText("", "x _ _ 0 master online")},
	{name: "an owner without an address", want: "(no address)=6384 a:1=10000",
		shards: shardA + shardText("10000 16383", "x name _ 0 master online", "r r r 1 replica online")},
	{name: "an owner that has kept its announced port", want: "(no address)=6384 a:1=10000",
		shards: shardA + shardText("10000 16383", "b b _ 1 master online"), nodes: lineA + nodeLine("b", ":1", "master,noaddr", "-", "10000-16383")},
	{name: "shards without nodes", want: "(no address)=6384 a:1=10000", shards: shardA + shardText("10000 16383") + shardText("") + "[]"},
	{name: "a failed primary without hash slots", want: "a:1=10000 b:1=6384", shards: shardA + shardB + shardText("", "x x x 1 master fail")},
	{name: "a failed owner", want: "a:1=10000 b:1=6384", shards: shardA + shardText("10000 16383", "b b b 1 master fail")},
	{name: "a failed owner whose shard shows no hash slots", want: "a:1=10000 b:1=6384",
		shards: shardA + shardText("", "b b b 1 master fail"), nodes: lineA + nodeLine("b", "b:1", "master,fail", "-", "10000-16383")},
	{name: "the same without CLUSTER NODES", want: "a:1=10000 b:1=0", shards: shardA + shardText("", "b b b 1 master fail")},
	{name: "a promoted replica whose shard shows no hash slots", want: "a:1=10000 b:1=6384",
		shards: shardA + shardText("", "x x x 1 master fail", "b b b 1 master online"), nodes: lineA + lineB + nodeLine("x", "x:1", "master,fail", "-", "")},
	{name: "two working primaries in a shard", want: "a:1=10000 b:1=6384 x:1=0",
		shards: shardA + shardText("10000 16383", "x x x 1 master online", "b b b 1 master online"), nodes: lineA + lineB + nodeLine("x", "x:1", "master", "-", "")},
	{name: "a new node with the host name of a failed owner", want: "(no address)=6384 a:1=10000 b:1=0",
		shards: shardA + shardText("10000 16383", "b b 10.0.0.1 1 master fail") + shardText("", "x b 10.0.0.2 1 master online")},
	{name: "a node in its handshake", want: "a:1=10000 b:1=6384",
		shards: shardA + shardB + shardText("", "x x x 1 master online"), nodes: lineA + lineB + nodeLine("x", "x:1", "handshake", "-", "")},
	{name: "hash slots without an owner", want: "a:1=10000", shards: shardA + shardText("", "x x x 1 master fail"), nodes: lineA + nodeLine("x", "x:1", "master,fail", "-", "")},
	{name: "missing host names", want: "[::2]:1=6384 name:1=10000",
		shards: shardText("0 9999", "a name ::1 1 master online") + shardText("10000 16383", "b ? ::2 1 master online")},
	{name: "a single node that knows no address", want: "sender:1=16384", shards: shardText("0 16383", "a ? _ 1 master online")},
	{name: "empty endpoints", want: "sender:1=10000 sender:2=6384",
		shards: shardText("0 9999", "a _ a 1 master online") + shardText("10000 16383", "b _ b 2 master online")},
	{name: "empty endpoints with one port", want: "a:1=10000 b:1=6384",
		shards: shardText("0 9999", "a _ a 1 master online") + shardText("10000 16383", "b nil b 1 master online")},
	{name: "CLUSTER SLOTS without endpoints", want: "a:1=10000 b:1=6384", slots: "[0 9999 [? 1 a [ip a]] [_ 0 x]] [10000 16383 [? 1 b [ip b]]]"},
	{name: "CLUSTER SLOTS and an empty primary", want: "[::3]:1=0 a:1=10000+r:1 b:1=6384", slots: "[0 5 [a 1 a] [r 1 r]] [6 9999 [a 1 a] [r 1 r]] [10000 16383 [b 1 b]]",
		nodes: lineA + lineB + nodeLine("r", "r:1", "slave", "a", "") + nodeLine("x", "::3:1", "master", "-", "[5-<-a]")},
	{name: "CLUSTER NODES about other nodes", want: "a:1=10000 b:1=6384", shards: shardA + shardB, nodes: nodeLine("x", "x:1", "master", "-", "0-16383")},
}

func TestAnOddNodeOnlyAffectsItsOwnKeys(t *testing.T) {
	for _, c := range oddClusters {
		if m, err := mapOf(c.shards, c.slots, c.nodes); err != nil {
			t.Errorf("%s: %v", c.name, err)
		} else if got := describe(m); got != c.want {
			t.Errorf("%s: the map is %s, want %s", c.name, got, c.want)
		}
	}
}

// clusterAnswering returns a Cluster whose seed is a:1.
func clusterAnswering(answer func(address string) (*ClusterMap, error)) *Cluster {
	return NewCluster(ClusterSettings{World: pace.Real{}, Seeds: []string{"a:1"}, Log: slog.New(slog.DiscardHandler),
		Ask: func(_ context.Context, address string) (*ClusterMap, error) { return answer(address) }})
}

func TestAFailedPrimaryStaysWhileAHashSlotIsMovingToIt(t *testing.T) {
	for moving, want := range map[string]string{"": "a:1=10000 b:1=6384", " [10000->-x]": "a:1=10000 b:1=6384 x:1=0"} {
		c := clusterAnswering(func(address string) (*ClusterMap, error) {
			nodes := lineA + nodeLine("x", "x:1", "master,fail", "-", "") + lineB
			if address == "b:1" { // only the owner knows of the move
				nodes = strings.TrimSpace(nodes) + moving
			}
			return mapOf(shardA+shardB+shardText("", "x x x 1 master fail"), "", nodes)
		})
		if got := describe(c.Ask(t.Context())); got != want {
			t.Errorf("with %q, the map is %s, want %s", moving, got, want)
		}
	}
}

func TestANodeThatKnowsOnlyAPartOfTheClusterIsOutvoted(t *testing.T) {
	part, _ := mapOf(shardA, "", "")
	whole, _ := mapOf(shardA+shardB, "", "")
	if best([]*ClusterMap{part, part, whole}, nil) != whole {
		t.Error("the incomplete map wins")
	}
}

func TestKnownNodesAreAskedAfterAnOutageAlthoughTheSeedsAreGone(t *testing.T) {
	answering := "a:1"
	c := clusterAnswering(func(address string) (*ClusterMap, error) {
		switch {
		case address != answering:
			return nil, errors.New("refused")
		case address == "a:1":
			return mapOf(shardA+shardB, "", "")
		}
		return mapOf(shardText("0 16383", "b b b 1 master online"), "", "")
	})
	for _, answering = range []string{"a:1", "", "b:1"} {
		c.Ask(t.Context())
	}
	if got := describe(c.Map()); got != "b:1=16384" {
		t.Errorf("the map is %s", got)
	}
}

func TestRedirectsWithoutAHostLeadToTheRightNodeOrToNone(t *testing.T) {
	m, err := mapOf(shardText("0 9999", "a ? a 1 master online")+shardText("10000 16383", "b ? b 1 master online")+shardText("", "c ? c 2 master online"), "",
		nodeLine("a", "a:1", "master", "-", "0-9999 [5->-b]")+lineB+nodeLine("c", "c:2", "master", "-", ""))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []struct {
		ask        bool
		hashSlot   int
		port, want string
	}{{true, 5, "1", "b:1"}, {true, 6, "1", ""}, {true, 6, "2", "c:2"}, {false, 10000, "1", "b:1"}, {false, 6, "1", ""}, {false, 10000, "3", ""}} {
		if got := m.Target("a:1", r.ask, r.hashSlot, "?", r.port); got != r.want {
			t.Errorf("%+v leads to %q", r, got)
		}
	}
}

func FuzzClusterReport(f *testing.F) {
	for _, c := range oddClusters {
		f.Add(c.shards, c.slots, c.nodes)
	}
	f.Fuzz(func(t *testing.T, shards, slots, nodes string) {
		m, err := mapOf(shards, slots, nodes)
		if err != nil {
			return
		}
		if m.covered() == 0 || !slices.Equal(m.Primaries, sorted(slices.Clone(m.Primaries))) {
			t.Fatalf("the map is %s", describe(m))
		}
		for _, address := range m.Primaries {
			if address != NoAddress && !slices.Contains(m.Nodes, address) {
				t.Fatalf("the primary %q is not a node", address)
			}
		}
		for _, r := range m.Replicas {
			if !slices.Contains(m.Nodes, r.Address) || slices.Contains(m.Primaries, r.Address) || m.Primaries[r.Primary] == NoAddress {
				t.Fatalf("the replica %+v does not fit %s", r, describe(m))
			}
		}
		if target := m.Target("a:1", true, 5, "?", "1"); target != "" && !slices.Contains(m.Nodes, target) {
			t.Fatalf("a redirect leads to %q", target)
		}
	})
}

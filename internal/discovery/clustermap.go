package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// hashSlots is the number of hash slots in a Redis Cluster.
const hashSlots = 16384

// NoAddress is in ClusterMap.Primaries in place of the primaries that have keys, but whose address the cluster does not know.
const NoAddress = "(no address)"

// AddressOf returns the address of an element of ClusterMap.Primaries, or "" for NoAddress.
func AddressOf(primary string) string {
	if primary == NoAddress {
		return ""
	}
	return primary
}

// ClusterMap is a description of a Redis Cluster, as one of its nodes has reported it. It says which node owns each
// hash slot.
type ClusterMap struct {
	// Epoch grows with each change that the nodes have agreed on.
	Epoch uint64
	// Primaries has the addresses of all primaries that can have keys, and possibly NoAddress. Nodes has the addresses of
	// all nodes, including failed ones. Both lists are sorted.
	Primaries, Nodes []string
	// Owners[i] is the owner of hash slot i, as an index in Primaries. It is -1 if the hash slot has no owner.
	Owners [hashSlots]int16
	// Replicas are sorted by address.
	Replicas []ClusterReplica

	report *ClusterReport
	failed []string // the Nodes that the cluster has marked as failed
	// unnamed is set if redirects lack the hosts of some nodes. Only then, importers has the addresses to which hash slots
	// are moving.
	unnamed   bool
	importers map[int]string
	// leftOut is set if a lost primary is not in Primaries, because it owns no hash slot and imports none.
	leftOut bool
}

// ClusterReplica is a replica in a Redis Cluster. The field Primary is the index of its primary in
// ClusterMap.Primaries.
type ClusterReplica struct {
	Address string
	Primary int
}

// equals reports whether two maps have the same nodes and the same owners. It ignores their epochs.
func (m *ClusterMap) equals(other *ClusterMap) bool {
	return m.Owners == other.Owners && slices.Equal(m.Primaries, other.Primaries) && slices.Equal(m.Nodes, other.Nodes) &&
		slices.Equal(m.Replicas, other.Replicas)
}

// HashSlots returns the number of hash slots that each primary owns.
func (m *ClusterMap) HashSlots() []int {
	counts := make([]int, len(m.Primaries))
	for _, owner := range m.Owners {
		if owner >= 0 {
			counts[owner]++
		}
	}
	return counts
}

// OwnerOf returns the address of the primary that owns a hash slot, and the addresses of this primary's replicas. If
// the hash slot has no owner, primary is "".
func (m *ClusterMap) OwnerOf(hashSlot int) (primary string, replicas []string) {
	owner := int(m.Owners[hashSlot])
	if owner < 0 {
		return "", nil
	}
	for _, r := range m.Replicas {
		if r.Primary == owner {
			replicas = append(replicas, r.Address)
		}
	}
	return m.Primaries[owner], replicas
}

// covered returns the number of hash slots that have an owner.
func (m *ClusterMap) covered() (n int) {
	for _, count := range m.HashSlots() {
		n += count
	}
	return n
}

// Target returns the address that a redirect means if its host is "" or "?". sender is the address of the node that has
// sent the redirect, and ask is set for ASK. The result is "" if the map does not know the address yet.
func (m *ClusterMap) Target(sender string, ask bool, hashSlot int, host, port string) string {
	if host == "" && !m.unnamed {
		host, _, _ = net.SplitHostPort(sender)
		return net.JoinHostPort(host, port)
	}
	hasPort := func(address string) bool { return strings.HasSuffix(address, ":"+port) }
	target := m.importers[hashSlot]
	if !ask {
		target, _ = m.OwnerOf(hashSlot)
	}
	if i := slices.IndexFunc(m.Nodes, hasPort); i >= 0 && !slices.ContainsFunc(m.Nodes[i+1:], hasPort) {
		target = m.Nodes[i]
	}
	if target == sender || !hasPort(target) {
		return ""
	}
	return target
}

// Map returns the map that the report describes, or an error if it has no primary that Ringmain could use. A node that
// Ringmain cannot use only affects its own keys.
func (r *ClusterReport) Map() (*ClusterMap, error) { return r.mapWith(r.moves) }

// mapWith is like Map. moves has the ids of the nodes to which hash slots are moving.
func (r *ClusterReport) mapWith(moves map[int]string) (*ClusterMap, error) {
	m := &ClusterMap{Epoch: r.Epoch, report: r}
	var addresses []string
	addresses, m.unnamed = r.addresses()
	importing := map[string]bool{}
	for _, id := range moves {
		importing[id] = true
	}
	// Without CLUSTER NODES, a failed primary may own the hash slots that seem to have no owner: some versions leave them out.
	mayOwn := !r.exact && !r.coversAll()
	primaries := map[string]string{} // addresses, by id
	usable := false
	for i, n := range r.members {
		address, lost := addresses[i], n.failed || addresses[i] == ""
		if address != "" {
			m.Nodes = append(m.Nodes, address)
		}
		if address != "" && n.failed {
			m.failed = append(m.failed, address)
		}
		switch {
		case !n.primary:
		case lost && len(n.slots) == 0 && !importing[n.id] && !mayOwn:
			m.leftOut = true
		default:
			primaries[n.id] = cmp.Or(address, NoAddress)
			m.Primaries = append(m.Primaries, primaries[n.id])
			usable = usable || len(n.slots) > 0 && (address != "" || r.exact)
		}
	}
	m.Primaries, m.Nodes = sorted(m.Primaries), sorted(m.Nodes)
	if !usable {
		return nil, errors.New("the node has no hash slots: it does not belong to a working cluster")
	}
	if len(m.Primaries) > MaxAddresses {
		return nil, fmt.Errorf("the cluster has %d primaries: at most %d are supported", len(m.Primaries), MaxAddresses)
	}
	m.addOwnersAndReplicas(addresses, primaries)
	if m.unnamed {
		m.importers = map[int]string{}
		for hashSlot, id := range moves {
			m.importers[hashSlot] = primaries[id]
		}
	}
	return m, nil
}

// addOwnersAndReplicas completes a map that has its Primaries. addresses is the result of ClusterReport.addresses, and
// primaries has the elements of m.Primaries by id.
func (m *ClusterMap) addOwnersAndReplicas(addresses []string, primaries map[string]string) {
	for i := range m.Owners {
		m.Owners[i] = -1
	}
	for i, n := range m.report.members {
		if owner, listed := slices.BinarySearch(m.Primaries, primaries[n.id]); n.primary && listed {
			for _, r := range n.slots {
				for slot := r.first; slot <= r.last; slot++ {
					m.Owners[slot] = int16(owner)
				}
			}
		}
		primary, follows := slices.BinarySearch(m.Primaries, primaries[n.follows])
		_, isPrimary := slices.BinarySearch(m.Primaries, addresses[i])
		if follows && !isPrimary && addresses[i] != "" && m.Primaries[primary] != NoAddress {
			m.Replicas = append(m.Replicas, ClusterReplica{addresses[i], primary})
		}
	}
	slices.SortStableFunc(m.Replicas, func(a, b ClusterReplica) int { return cmp.Compare(a.Address, b.Address) })
	m.Replicas = slices.CompactFunc(m.Replicas, func(a, b ClusterReplica) bool { return a.Address == b.Address })
}

// addresses returns the address of each member, or "" if it has none. unnamed is set if the endpoints do not identify the nodes.
//
// The endpoint "?" means that the node lacks a host name, so its IP address is used. An empty endpoint means the host of
// the sender, for example a load balancer. But this cannot be true of several nodes with one port.
func (r *ClusterReport) addresses() (list []string, unnamed bool) {
	senderHost, _, _ := net.SplitHostPort(r.Sender)
	ports, sharedPort := map[int64]bool{}, false
	for _, n := range r.members {
		if n.endpoint == "" && n.port != 0 && !n.failed {
			sharedPort = sharedPort || ports[n.port]
			ports[n.port] = true
		}
	}
	list = make([]string, len(r.members))
	working := map[string]bool{}
	for i, n := range r.members {
		host := n.endpoint
		if n.port <= 0 || n.port > 65535 {
			continue
		}
		if host == "?" || host == "" && (sharedPort || n.failed && ports[n.port]) {
			host, unnamed = n.ip, true
		}
		if host = cmp.Or(host, senderHost); isHost(host) { // a node does not know its own IP address until it has met another one
			list[i] = net.JoinHostPort(host, strconv.FormatInt(n.port, 10))
			working[list[i]] = working[list[i]] || !n.failed
		}
	}
	for i, n := range r.members {
		if n.failed && working[list[i]] { // another node has taken over the address or the host name, but not the keys
			list[i] = ""
		}
	}
	return list, unnamed
}

// coversAll reports whether all hash slots have an owner.
func (r *ClusterReport) coversAll() bool {
	n := int64(0)
	for _, member := range r.members {
		for _, slots := range member.slots {
			n += slots.last - slots.first + 1
		}
	}
	return n >= hashSlots
}

// sorted sorts a list and removes duplicates.
func sorted(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

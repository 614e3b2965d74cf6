package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/serverinfo"
)

// ClusterReport collects what one node says about its Redis Cluster. Call ReadShards or ReadSlots, then ReadNodes if the
// node has answered that command, and then Map. All replies are in RESP2.
type ClusterReport struct {
	// Sender is the address of the node.
	Sender string
	// TLS selects the ports that the nodes use for TLS.
	TLS   bool
	Epoch uint64

	members []member
	ids     map[string]bool // for addShard, which makes them unique
	// exact is set if the members come from CLUSTER NODES.
	exact bool
	// moves has the hash slots that are leaving the sender, with the ids of the nodes that import them.
	moves map[int]string
}

// member is a node in a ClusterReport.
type member struct {
	id string
	// endpoint is the host in redirects: a name, an IP address, "" or "?".
	endpoint, ip    string
	port            int64 // 0 if the node has no address
	primary, failed bool
	follows         string // the id of a replica's primary
	slots           []slotRange
}

// slotRange is a range of hash slots, including both ends.
type slotRange struct{ first, last int64 }

func (s slotRange) valid() bool { return 0 <= s.first && s.first <= s.last && s.last < hashSlots }

var errClusterReply = errors.New("the reply to CLUSTER SHARDS or CLUSTER SLOTS has an unexpected form")

// ReadInfo reads the epoch in the reply to CLUSTER INFO.
func (r *ClusterReport) ReadInfo(info string) (err error) {
	for name, value := range serverinfo.Info(info).Fields() {
		if name == "cluster_current_epoch" {
			r.Epoch, err = strconv.ParseUint(value, 10, 64)
			return err
		}
	}
	return errors.New("the reply to CLUSTER INFO has no cluster_current_epoch")
}

// ReadShards reads the reply to CLUSTER SHARDS.
func (r *ClusterReport) ReadShards(reply any) error {
	shards, ok := reply.([]any)
	if !ok {
		return errClusterReply
	}
	for _, shard := range shards {
		fields := fieldsOf(shard)
		var slots []slotRange
		for bounds, _ := fields["slots"].([]any); len(bounds) >= 2; bounds = bounds[2:] {
			s, err := rangeOf(bounds[0], bounds[1])
			if err != nil {
				return err
			}
			slots = append(slots, s)
		}
		var members []member
		nodes, _ := fields["nodes"].([]any)
		for _, node := range nodes {
			members = append(members, r.shardNode(fieldsOf(node)))
		}
		r.addShard(members, slots)
	}
	return nil
}

// shardNode reads a node in the reply to CLUSTER SHARDS.
func (r *ClusterReport) shardNode(fields map[string]any) member {
	n := member{primary: fields["role"] == "master" || fields["role"] == "primary", failed: fields["health"] == "fail" || fields["health"] == "failed"}
	n.id, _ = fields["id"].(string)
	n.endpoint, _ = fields["endpoint"].(string)
	n.ip, _ = fields["ip"].(string)
	n.port, _ = fields["port"].(int64)
	if tlsPort, has := fields["tls-port"].(int64); has && (r.TLS || n.port == 0) {
		n.port = tlsPort
	}
	return n
}

// ReadSlots reads the reply to CLUSTER SLOTS, for servers without CLUSTER SHARDS. It lacks primaries without hash slots.
func (r *ClusterReport) ReadSlots(reply any) error {
	ranges, ok := reply.([]any)
	if !ok {
		return errClusterReply
	}
	known := map[string]int{} // the indexes of the primaries in r.members
	for _, entry := range ranges {
		fields, _ := entry.([]any)
		if len(fields) < 2 {
			return errClusterReply
		}
		slots, err := rangeOf(fields[0], fields[1])
		if err != nil {
			return err
		}
		members := []member{{}}
		for i, node := range fields[2:] {
			members = append(members[:i], slotsNode(node))
		}
		members[0].primary = true
		key := fmt.Sprint(members[0])
		if i, again := known[key]; again {
			r.members[i].slots = append(r.members[i].slots, slots)
			continue
		}
		known[key] = len(r.members)
		r.addShard(members, []slotRange{slots})
	}
	return nil
}

// slotsNode reads a node in the reply to CLUSTER SLOTS: endpoint, port, id, and a map with further fields.
func slotsNode(node any) (n member) {
	var fields [4]any
	list, _ := node.([]any)
	copy(fields[:], list)
	n.endpoint, _ = fields[0].(string)
	n.port, _ = fields[1].(int64)
	n.id, _ = fields[2].(string)
	n.ip, _ = fieldsOf(fields[3])["ip"].(string)
	return n
}

// addShard adds nodes, and gives the hash slots to their primary. After a failover, a shard has several primaries, of
// which only one works. If there is none, the owner is unknown.
func (r *ClusterReport) addShard(members []member, slots []slotRange) {
	owner := slices.IndexFunc(members, func(n member) bool { return n.primary && !n.failed && n.port != 0 })
	if owner < 0 {
		owner = slices.IndexFunc(members, func(n member) bool { return n.primary })
	}
	if owner < 0 && len(slots) > 0 {
		owner, members = len(members), append(members, member{primary: true})
	}
	if r.ids == nil {
		r.ids = map[string]bool{}
	}
	for i := range members {
		n := &members[i]
		if n.id == "" || r.ids[n.id] {
			n.id += " " + strconv.Itoa(len(r.members)+i)
		}
		r.ids[n.id] = true
	}
	if owner >= 0 {
		members[owner].slots = slots
		for i := range members {
			if !members[i].primary {
				members[i].follows = members[owner].id
			}
		}
	}
	r.members = append(r.members, members...)
}

// ReadNodes reads the reply to CLUSTER NODES. It has the last word on roles and hash slots, because CLUSTER SHARDS does
// not say which of two primaries owns a shard, and in some versions loses the hash slots of a shard with a failed primary.
// Only the addresses of the earlier reply stay, because redirects use them. If the text is not about the same nodes, as
// from a program that only imitates a cluster, ReadNodes ignores it.
func (r *ClusterReport) ReadNodes(text string) {
	earlier := map[string]member{}
	for _, n := range r.members {
		earlier[n.id] = n
	}
	var members []member
	moves, same := map[int]string{}, false
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 8 {
			continue
		}
		flags := strings.Split(fields[2], ",")
		if slices.Contains(flags, "handshake") { // not a member yet, and its id is made up
			continue
		}
		n := member{id: fields[0], primary: slices.Contains(flags, "master") || slices.Contains(flags, "primary"), failed: slices.Contains(flags, "fail")}
		if n.primary {
			n.slots = readNodeSlots(fields[8:], moves)
		} else {
			n.follows = fields[3]
		}
		known, isKnown := earlier[n.id]
		switch same = same || isKnown && len(n.slots) > 0; {
		case slices.Contains(flags, "noaddr"):
		case isKnown:
			n.endpoint, n.ip, n.port = known.endpoint, known.ip, known.port
		default:
			n.ip, n.port = readNodeAddress(fields[1])
			n.endpoint = n.ip
		}
		members = append(members, n)
	}
	if same {
		r.members, r.moves, r.exact = members, moves, true
	}
}

// readNodeAddress reads ip:port@bus-port,hostname. An IPv6 address has no brackets.
func readNodeAddress(field string) (ip string, port int64) {
	field, _, _ = strings.Cut(field, "@")
	colon := strings.LastIndexByte(field, ':')
	port, _ = strconv.ParseInt(field[colon+1:], 10, 64) // an invalid port leaves the node without an address
	return field[:max(colon, 0)], port
}

// readNodeSlots returns the hash slots in fields such as 7 and 9-20. It adds fields such as [7->-id] to moves.
func readNodeSlots(fields []string, moves map[int]string) (slots []slotRange) {
	for _, field := range fields {
		if number, id, leaves := strings.Cut(strings.Trim(field, "[]"), "->-"); leaves {
			if hashSlot, err := strconv.ParseUint(number, 10, 14); err == nil {
				moves[int(hashSlot)] = id
			}
			continue
		}
		from, to, _ := strings.Cut(field, "-")
		first, err := strconv.ParseInt(from, 10, 64)
		last, err2 := strconv.ParseInt(cmp.Or(to, from), 10, 64)
		if s := (slotRange{first, last}); err == nil && err2 == nil && s.valid() {
			slots = append(slots, s)
		}
	}
	return slots
}

// rangeOf reads the two ends of a range of hash slots.
func rangeOf(first, last any) (slotRange, error) {
	from, ok := first.(int64)
	to, ok2 := last.(int64)
	if s := (slotRange{from, to}); ok && ok2 && s.valid() {
		return s, nil
	}
	return slotRange{}, errClusterReply
}

// fieldsOf decodes a map in RESP2: an array in which each name is followed by its value.
func fieldsOf(reply any) map[string]any {
	list, _ := reply.([]any)
	fields := map[string]any{}
	for i := 0; i+1 < len(list); i += 2 {
		if name, ok := list[i].(string); ok {
			fields[name] = list[i+1]
		}
	}
	return fields
}

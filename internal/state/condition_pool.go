package state

// Why a pool does not start. Its servers have the same condition.
const (
	// MixedPools is for the Node at Address, from a pool with the Servers, and the node with the Name at Other, from one with the
	// OtherServers.
	MixedPools        Code = "mixed_pools"
	StrangeRecord     Code = "strange_record" // the Node at Address has the Name in a pool with the Servers
	NodesRetired      Code = "nodes_retired"  // their keys are on the Servers; they have kept so many Keys
	LayoutUndecided   Code = "layout_undecided"
	NodeWaits         Code = "node_waits"  // the Node has the Cause
	NodeSilent        Code = "node_silent" // Node
	ServerJustStarted Code = "server_just_started"
	AwaitsBadge       Code = "awaits_badge"
	ProxyDissents     Code = "proxy_dissents"  // the one at Address, on the Node
	PlanLost          Code = "plan_lost"       // sidecars on the Node still follow it
	KeysUnreadable    Code = "keys_unreadable" // on the Node; Detail is the error
	KeysMisplaced     Code = "keys_misplaced"  // on the Node
	RivalRuns         Code = "rival_runs"      // the proxy at Address manages the Node
	RivalSilent       Code = "rival_silent"    // it has done so, and may still run
)

// HoldsStart reports whether the condition is that of a pool which does not start.
func (c Condition) HoldsStart() bool {
	return c.YieldsToAdoption() || c.Code == MixedPools || c.Code == StrangeRecord || c.Code == RivalRuns
}

// IsOfRival reports whether a start waits for the end of another proxy.
func (c Condition) IsOfRival() bool { return c.Code == RivalRuns || c.Code == RivalSilent }

// YieldsToAdoption reports whether ringmain adopt lets the pool start in spite of the condition.
func (c Condition) YieldsToAdoption() bool {
	switch c.Code {
	case NodesRetired, LayoutUndecided, NodeWaits, NodeSilent, ProxyDissents, PlanLost, KeysUnreadable, KeysMisplaced, RivalSilent:
		return true
	}
	return c.IsPassing()
}

// SuggestsAdoption reports whether ringmain adopt is one of the ways out, for a server or for a start.
func (c Condition) SuggestsAdoption() bool {
	return c.AwaitsAdoption() || c.Code == NodesRetired || c.Code == LayoutUndecided || c.Code == PlanLost || c.Code == KeysMisplaced ||
		c.Code == RivalSilent
}

// IsPassing reports whether a start waits for something that ends without an operator.
func (c Condition) IsPassing() bool { return c.Code == ServerJustStarted || c.Code == AwaitsBadge }

// RivalOf returns the condition of a pool that has seen the proxy at an address manage a node. runs is set if it still does.
func RivalOf(runs bool, node, address string) Condition {
	if runs {
		return Condition{Code: RivalRuns, Node: node, Address: address}
	}
	return Condition{Code: RivalSilent, Node: node, Address: address}
}

// MixedPoolsOf returns the condition of a pool whose nodes a and b are from the pools aHas and bHas.
func MixedPoolsOf(a Listed, aHas Identity, b Listed, bHas Identity) Condition {
	return Condition{
		Code: MixedPools, Node: a.Name, Address: a.Address, Servers: aHas.String(), Name: b.Name, Other: b.Address, OtherServers: bHas.String(),
	}
}

// StrangeRecordOf returns the condition of a pool whose node s has a record with none of the nodes in the file.
func StrangeRecordOf(s Listed, record []Listed) Condition {
	c := Condition{Code: StrangeRecord, Node: s.Name, Address: s.Address, Servers: IdentityOf("", record).String()}
	for _, other := range record {
		if other.Has(s.Address) {
			c.Name = other.Name
			break
		}
	}
	return c
}

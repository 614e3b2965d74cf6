package topology

import (
	"encoding/json"
	"slices"
)

// MarkerKey is the key of the marker in a server's refuge. From the markers, a starting process finds out which servers
// have current data.
const MarkerKey = "__ringmain:marker"

// maxMarker is the maximum length of a marker, in bytes. Longer values of MarkerKey are not markers.
const maxMarker = 2 << 20

// marker is the value of MarkerKey.
type marker struct {
	Pool        string `json:"pool"`
	Epoch       uint64 `json:"epoch"`
	Incarnation string `json:"incarnation"`
	// RunID is the run id of the server process that the marker was written to. In any other
	// process, the marker is not valid.
	RunID string `json:"run_id"`
	// Servers are the servers of the pool that have ever been in use, in the form that roster.member returns.
	Servers []string `json:"servers"`
	// MaxOut is how many servers could be out at the same time when the marker was written.
	MaxOut int `json:"max_out,omitempty"`
	// Placement is the result of Layout.placement at the time when the marker was written. As long as that returns this
	// result, each key belongs to the same server as at that time. Leftovers has the same meaning as in Planned.
	//
	// Markers from earlier versions of Ringmain can lack MaxOut, Placement and Leftovers.
	Placement string `json:"placement,omitempty"`
	Leftovers bool   `json:"leftovers,omitempty"`
	// Layout is the recorded layout, or nil, see Controller.records. Self is the index of the marker's own server in it. During a
	// move, Parties has the indexes of the servers that are in use.
	Layout  *Layout `json:"layout,omitempty"`
	Self    int     `json:"self,omitempty"`
	Phase   phase   `json:"phase,omitempty"`
	Parties []int   `json:"parties,omitempty"`
	// Replication is the record of the marker's own node, or nil.
	Replication *Replication `json:"replication,omitempty"`

	annex `json:"-"`
}

// While Ringmain does not know which marker a server has, server.marker is unknownMarker.
const unknownMarker = "?"

// coverPlacement is the placement of a *cover*, and of no layout. A cover is a marker in format 1 whose incarnation is the text of a
// marker with replicas. 0.3.0 would replace that marker, and serve what may be a former primary. It takes a cover for another record of
// the pool, and waits for an operator.
const coverPlacement = "format 2"

func (m *marker) encode() string {
	written := *m
	written.Replication, written.node = m.Replication.splitAnnex()
	written.Incarnation += written.annex.String()
	if m.hasReplicas() {
		written = marker{Pool: m.Pool, Epoch: m.Epoch, Incarnation: written.json(), Placement: coverPlacement}
	}
	return written.json()
}

func (m *marker) hasReplicas() bool {
	return m.Replication != nil || m.Layout != nil && slices.ContainsFunc(m.Layout.Servers, func(s Listed) bool { return s.Replicas != "" })
}

func (m *marker) json() string {
	b, err := json.Marshal(m)
	if err != nil {
		panic(err) // cannot happen: a marker has only strings and numbers
	}
	return string(b)
}

// parseMarker parses a marker of any pool. ok is true only if the text has exactly the form that encode writes. So if a later version
// of Ringmain has written a marker with more fields, parseMarker refuses it.
func parseMarker(text string) (m marker, ok bool) {
	if text == "" || len(text) > maxMarker || json.Unmarshal([]byte(text), &m) != nil {
		return marker{}, false
	}
	if m.Placement == coverPlacement {
		covered := m.Incarnation
		m = marker{}
		if json.Unmarshal([]byte(covered), &m) != nil {
			return marker{}, false
		}
	}
	if m.encode() != text || m.Epoch == 0 || !m.hasValidRecord() {
		return marker{}, false
	}
	m.Incarnation, m.annex = cutAnnex(m.Incarnation)
	if !m.Replication.joinAnnex(m.node) {
		return marker{}, false
	}
	m.node = ""
	return m, true
}

// readMarker is parseMarker for the pool with a name.
func readMarker(text, pool string) (m marker, ok bool) {
	m, ok = parseMarker(text)
	if !ok || m.Pool != pool {
		return marker{}, false
	}
	return m, true
}

func (m *marker) hasValidRecord() bool {
	if m.Layout == nil {
		return m.Phase == settled && m.Replication == nil
	}
	if m.Replication != nil && len(m.Replication.Replicas) > maxReplicas {
		return false
	}
	indexes := Layout{Servers: m.Layout.Servers, Order: append([]int{m.Self}, m.Parties...)}
	return m.Layout.IsValid() && indexes.IsValid() && m.Layout.Order == nil && slices.Contains([]phase{settled, copying, switching}, m.Phase)
}

// viewID identifies a view. Markers contain both parts.
type viewID struct {
	epoch       uint64
	incarnation string
}

// latestEpoch returns the highest epoch in the markers of the servers.
func latestEpoch(seen []*findings) (epoch uint64) {
	for _, g := range seen {
		if g != nil && g.marked {
			epoch = max(epoch, g.marker.Epoch)
		}
	}
	return epoch
}

// lastView returns a marker of the newest view for which enough servers have a valid marker, or nil. For a marker, needed returns
// how many servers are enough.
func lastView(seen []*findings, needed func(*marker) int) (last *marker) {
	holders := map[viewID]int{}
	for _, g := range seen {
		if g == nil || !g.hasValidMarker() || g.marker.Layout != nil && g.marker.self().Weight == 0 { // MaxOut does not limit those
			continue
		}
		name := viewID{g.marker.Epoch, g.marker.Incarnation}
		if holders[name]++; holders[name] >= needed(&g.marker) && (last == nil || g.marker.Epoch > last.Epoch) {
			last = &g.marker
		}
	}
	return last
}

// membersIn returns the servers that are listed in at least one marker with this epoch or a later one.
func membersIn(seen []*findings, epoch uint64) map[string]bool {
	names := map[string]bool{}
	for _, g := range seen {
		if g != nil && g.marked && g.marker.Epoch >= epoch {
			for _, name := range g.marker.Servers {
				names[name] = true
			}
		}
	}
	return names
}

// IsMarker reports whether text is a marker of the pool with the given name. text is the value of MarkerKey, or "" if the key
// does not exist.
func IsMarker(text, pool string) bool {
	_, ok := readMarker(text, pool)
	return ok
}

// IsNote reports whether the value of MarkerKey only says that its server has been retired from some pool.
func IsNote(text string) bool {
	m, _ := parseMarker(text)
	return m.retired
}

// IsMarkerOfOther reports whether the value of MarkerKey is a marker of any pool that a process other than this one has written.
func IsMarkerOfOther(text, process string) bool {
	m, ok := parseMarker(text)
	return ok && !m.retired && processOf(m.Incarnation) != process
}

// self returns the entry of the marker's own server in its layout, or the zero Listed.
func (m *marker) self() Listed {
	if m.Layout == nil {
		return Listed{}
	}
	return m.Layout.Servers[m.Self]
}

// hasOnlyCopies reports whether no key belonged to the marker's server, so that all its keys are copies or leftovers.
func (m *marker) hasOnlyCopies() bool {
	return m.Layout != nil && m.Phase != switching && !m.Layout.hasKeys(m.Self)
}

func (m *marker) hasParty(s Listed) bool {
	return slices.ContainsFunc(m.Parties, func(k int) bool { return m.Layout.Servers[k].Has(s.Address) })
}

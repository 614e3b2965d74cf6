package state

import (
	"encoding/json"
	"slices"
	"strings"

	"ringmain/router"
)

// IsLaterThan compares the markers of two servers of one node. The term counts first, because a start that reaches only a former primary
// gives it a new epoch.
func (m *Marker) IsLaterThan(other *Marker) bool {
	termsDiffer := m.Replication != nil && other.Replication != nil && m.Replication.Term != other.Replication.Term
	if m.Epoch != other.Epoch && !termsDiffer {
		return m.Epoch > other.Epoch
	}
	return m.Replication.IsLaterThan(other.Replication)
}

// A process can have several Controllers for a pool, one after the other. ProcessOf gets the incarnation of a Controller, and
// returns the part that is the same for all of them.
func ProcessOf(incarnation string) string {
	process, _, _ := strings.Cut(incarnation, ".")
	return process
}

// IsOriginal reports whether the marker was written to the process with a run id or to its address, rather than copied there with a dump.
func (m *Marker) IsOriginal(runID, address string) bool {
	if m.Layout != nil {
		return m.RunID == runID || m.Node().Has(address)
	}
	return m.RunID == runID || m.Identity().Has(address)
}

// IsIdle reports whether the marker's server has left its pool, or never got keys.
func (m *Marker) IsIdle() bool {
	return m.Retired || m.Layout != nil && m.Node().Weight == 0 && m.Phase == Settled && !m.Leftovers && !m.Strays
}

// HasLeftWithData reports whether the marker's server has given its keys to others, and has kept its copies.
func (m *Marker) HasLeftWithData() bool { return m.KeepsData && m.Node().Weight == 0 }

// MarkerKey is the key of the marker in a server's refuge. From the markers, a starting process finds out which servers
// have current data.
const MarkerKey = "__ringmain:marker"

// maxMarker is the maximum length of a marker, in bytes. Longer values of MarkerKey are not markers.
const maxMarker = 2 << 20

// Marker is the value of MarkerKey.
type Marker struct {
	Pool        string `json:"pool"`
	Epoch       uint64 `json:"epoch"`
	Incarnation string `json:"incarnation"`
	// RunID is the run id of the server process that the marker was written to. In any other
	// process, the marker is not valid.
	RunID string `json:"run_id"`
	// Servers are the servers of the pool that have ever been in use, each as its name, a space and its address.
	Servers []string `json:"servers"`
	// MaxOut is how many servers could be out at the same time when the marker was written.
	MaxOut int `json:"max_out,omitempty"`
	// Placement is the result of Layout.Placement at the time when the marker was written. As long as that returns this
	// result, each key belongs to the same server as at that time. Leftovers has the same meaning as in Planned.
	//
	// Markers from earlier versions of Ringmain can lack MaxOut, Placement and Leftovers.
	Placement string `json:"placement,omitempty"`
	Leftovers bool   `json:"leftovers,omitempty"`
	// Layout is the recorded layout, or nil in a cache of a fleet. Self is the index of the marker's own server in it. During a
	// move, Parties has the indexes of the servers that are in use.
	Layout  *Layout   `json:"layout,omitempty"`
	Self    int       `json:"self,omitempty"`
	Phase   MovePhase `json:"phase,omitempty"`
	Parties []int     `json:"parties,omitempty"`
	// Replication is the record of the marker's own node, or nil.
	Replication *Replication `json:"replication,omitempty"`
	// Databases are those whose refuges the pool has claimed on this server.
	Databases router.Databases `json:"databases,omitempty"`

	Annex `json:"-"`
}

// coverPlacement is the placement of a *cover*, and of no layout. A cover is a marker whose incarnation is the text of a marker with
// replicas. The cover of a marker with a Spread has spreadCoverPlacement. Covers are frozen spellings: servers store them, and a proxy
// that runs during an upgrade refuses a marker that it would not encode byte for byte.
const coverPlacement, spreadCoverPlacement = "format 2", "format 4"

// databasesCoverPlacement is that of the cover of a marker with further Databases. The cover's incarnation begins with
// that of the marker.
const databasesCoverPlacement = "format 5"

func (m *Marker) Encode() string {
	written := *m
	written.Replication, written.node = m.Replication.splitAnnex()
	written.Incarnation += written.Annex.String()
	switch {
	case m.Databases != 0:
		writer, _, _ := strings.Cut(m.Incarnation, " ")
		covered := writer + strings.ReplaceAll(written.marshal(), " ", `\u0020`)
		written = Marker{Pool: m.Pool, Epoch: m.Epoch, Incarnation: covered, Placement: databasesCoverPlacement}
	case m.Layout != nil && m.Layout.Spread != "":
		covered := strings.ReplaceAll(written.marshal(), " ", `\u0020`) // an Annex would begin after a space
		written = Marker{Pool: m.Pool, Epoch: m.Epoch, Incarnation: covered, Placement: spreadCoverPlacement}
	case m.hasReplicas():
		written = Marker{Pool: m.Pool, Epoch: m.Epoch, Incarnation: written.marshal(), Placement: coverPlacement}
	}
	return written.marshal()
}

func (m *Marker) hasReplicas() bool {
	return m.Replication != nil || m.Layout != nil && slices.ContainsFunc(m.Layout.Servers, func(s Listed) bool { return s.Replicas != "" })
}

func (m *Marker) marshal() string {
	b, err := json.Marshal(m)
	if err != nil {
		panic(err) // cannot happen: a marker has only strings and numbers
	}
	return string(b)
}

// ParseMarker parses a marker of any pool. ok is true only if the text has exactly the form that Encode writes. So if a later version
// of Ringmain has written a marker with more fields, ParseMarker refuses it.
func ParseMarker(text string) (m Marker, ok bool) {
	if text == "" || len(text) > maxMarker || json.Unmarshal([]byte(text), &m) != nil {
		return Marker{}, false
	}
	if m.Placement == coverPlacement || m.Placement == spreadCoverPlacement || m.Placement == databasesCoverPlacement {
		covered := m.Incarnation[max(0, strings.IndexByte(m.Incarnation, '{')):]
		m = Marker{}
		if json.Unmarshal([]byte(covered), &m) != nil {
			return Marker{}, false
		}
	}
	if m.Encode() != text || m.Epoch == 0 || !m.hasValidRecord() {
		return Marker{}, false
	}
	m.Incarnation, m.Annex = cutAnnex(m.Incarnation)
	if !m.Replication.joinAnnex(m.node) {
		return Marker{}, false
	}
	m.node = ""
	m.Replication.decodeConditions()
	return m, true
}

// ReadMarker is ParseMarker for the pool with a name.
func ReadMarker(text, pool string) (m Marker, ok bool) {
	m, ok = ParseMarker(text)
	if !ok || m.Pool != pool {
		return Marker{}, false
	}
	return m, true
}

func (m *Marker) hasValidRecord() bool {
	if m.Layout == nil {
		return m.Phase == Settled && m.Replication == nil
	}
	if m.Replication != nil && len(m.Replication.Replicas) > MaxReplicas {
		return false
	}
	indexes := Layout{Servers: m.Layout.Servers, Order: append([]int{m.Self}, m.Parties...)}
	return m.Layout.IsValid() && indexes.IsValid() && m.Layout.Order == nil && slices.Contains([]MovePhase{Settled, Copying, Switching}, m.Phase)
}

// IsMarker reports whether text is a marker of the pool with the given name. text is the value of MarkerKey, or "" if the key
// does not exist.
func IsMarker(text, pool string) bool {
	_, ok := ReadMarker(text, pool)
	return ok
}

// IsNote reports whether the value of MarkerKey only says that its server has been retired from some pool.
func IsNote(text string) bool {
	m, _ := ParseMarker(text)
	return m.Retired
}

// IsMarkerOfOther reports whether the value of MarkerKey is a marker of any pool that a process other than this one has written.
func IsMarkerOfOther(text, process string) bool {
	m, ok := ParseMarker(text)
	return ok && !m.Retired && ProcessOf(m.Incarnation) != process
}

// Node returns the entry of the marker's own server in its layout, or the zero Listed.
func (m *Marker) Node() Listed {
	if m.Layout == nil {
		return Listed{}
	}
	return m.Layout.Servers[m.Self]
}

// HasOnlyCopies reports whether no key belonged to the marker's server, so that all its keys are copies or leftovers.
func (m *Marker) HasOnlyCopies() bool {
	return m.Layout != nil && m.Phase != Switching && !m.Layout.HasKeys(m.Self)
}

func (m *Marker) HasParty(s Listed) bool {
	return slices.ContainsFunc(m.Parties, func(k int) bool { return m.Layout.Servers[k].Has(s.Address) })
}

// The markers of a sole proxy and of a durable pool have the whole layout. A starting Controller serves this *recorded* layout, whatever
// the configuration says. A switch writes its markers while commands wait, so a crash can leave markers of both layouts behind.

// MovePhase says how far a move had got when a marker was written.
type MovePhase string

const (
	Settled MovePhase = ""
	// copying: the marker has the layout before the move.
	Copying MovePhase = "copying"
	// switching: the marker has the layout after the move. No command has used it unless all parties have this marker.
	Switching MovePhase = "switching"
)

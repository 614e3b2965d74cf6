package replset

import "testing"

func TestServerWithoutProofIsMarkedAsDiverged(t *testing.T) {
	w := servingWorld(t)
	b := w.server("b")
	marker := *b.Marker
	w.happen("b crashes")
	w.expect("the drop", "b: out (no_answer)")
	marker.Replication = marker.Replication.Clone()
	marker.Replication.Primary = "a primary that the history lacks"
	*b = *w.newServer("b")
	b.Marker, b.Keys = &marker, 7
	w.run(patience)
	if entry := w.entryOf("b"); !entry.Diverged || b.IsReplica {
		t.Errorf("the server is not kept: %+v", entry)
	}
}

package replset

import "testing"

// 0.5.0 ignores the history, so only Diverged keeps it from overwriting such a server.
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
		t.Errorf("0.5.0 would overwrite the server: %+v", entry)
	}
}

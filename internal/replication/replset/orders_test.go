package replset

import "testing"

func TestPrimaryThatYieldsStaysInSync(t *testing.T) {
	w := servingWorld(t)
	w.happen("b yields; c yields; a yields")
	w.run(3 * stopInterval)
	w.expect("all yield", "primary: a; writes: pass")
	w.server("c").Yields = false
	w.run(3 * stopInterval)
	w.expect("the handover", "primary: c; a: in_sync; b: in_sync; writes: pass")
	w.happen("c announces its stop")
	w.run(3 * stopInterval)
	w.expect("a stop goes first", "c: out (about_to_stop); writes: pass")
}

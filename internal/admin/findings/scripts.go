package findings

import "ringmain/internal/wording"

// checkScripts finds scripts that have used keys on the wrong node.
func (d *poolFindings) checkScripts() {
	if len(d.MisplacedScripts) == 0 {
		return
	}
	var names []string
	for _, digest := range d.MisplacedScripts {
		names = append(names, digest[:min(len(digest), 8)])
	}
	subject := "Script " + names[0] + " in pool " + d.Name + " has"
	if len(names) > 1 {
		subject = "Scripts " + wording.Enumerate(names) + " in pool " + d.Name + " have"
	}
	d.add(LevelWarning, KindMisplacedScripts, subject+" used undeclared keys that other nodes can own: clients can miss keys or read stale values.",
		say("Remove `undeclared_keys` from `accept`, so that such a call fails, or set a narrower `spread` that keeps these keys together. "+
			d.site.Command("plan")+" names a key."))
}

package findings

import "fmt"

// checkServerLimits reports what old and hosted servers cannot do for a move. It only warns if that stops one which is intended.
func (d *poolFindings) checkServerLimits() {
	for _, s := range d.Servers {
		for _, limit := range s.Limits {
			level, text := LevelNotice, "Node %s of pool %s needs attention before its keys move."
			if limit.StopsMove {
				level, text = LevelWarning, "The keys on node %s of pool %s cannot move to new servers."
			}
			todo := join(say(s.Address+" "+limit.Text), see(page("docs/move-in.md#check-the-old-server")))
			d.add(level, KindMoveLimits, fmt.Sprintf(text, s.Node, d.Name), todo)
			d.list[len(d.list)-1].Nodes = []string{s.Node}
		}
	}
}

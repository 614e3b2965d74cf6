package counter

// list is a doubly linked ring of proposers. A proposer is in at most one list. root is not a real proposer.
// It only marks the place where the list begins and ends.
type list struct {
	root proposer
	n    int
}

func (l *list) init() { l.root.before, l.root.behind = &l.root, &l.root }

// push appends a proposer.
func (l *list) push(p *proposer) {
	last := l.root.before
	p.before, p.behind = last, &l.root
	last.behind, l.root.before = p, p
	l.n++
}

// remove removes a proposer, which must be in this list.
func (l *list) remove(p *proposer) {
	p.before.behind, p.behind.before = p.behind, p.before
	p.before, p.behind = nil, nil
	l.n--
}

// first returns the first proposer, or nil.
func (l *list) first() *proposer { return l.after(&l.root) }

// after returns the next proposer, or nil.
func (l *list) after(p *proposer) *proposer {
	if p.behind == &l.root {
		return nil
	}
	return p.behind
}

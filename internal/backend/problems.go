package backend

import "sync"

// maxProblems limits how many problems of a server are logged and remembered. There must be a limit, because servers
// can return any number of different errors.
const maxProblems = 16

// problems remembers why a server could not be used, so that each reason is logged only once, and not for every loop,
// connection and attempt. Any goroutine may use it.
type problems struct {
	mu     sync.Mutex
	logged map[string]bool
}

// isNew reports whether a problem must be logged. It also remembers the problem.
func (p *problems) isNew(reason string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.logged[reason] || len(p.logged) >= maxProblems {
		return false
	}
	if p.logged == nil {
		p.logged = map[string]bool{}
	}
	p.logged[reason] = true
	return true
}

// clear forgets all problems, and reports whether there were any.
func (p *problems) clear() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	hadAny := len(p.logged) > 0
	p.logged = nil
	return hadAny
}

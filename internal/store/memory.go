package store

// Memory is an optional interface of a Store that can keep a text in the memory of its leader, which needs no write to a disk. It is
// for texts that are written again and again.
//
// InMemory and Lease return a register with the same text and revision as Store.Register, and only the guarantee of Swap differs. So a caller can
// use Store.Register for the changes that must last.
type Memory interface {
	// InMemory returns a register that is linearizable while the store keeps its leader. The next leader goes on, with a new revision, from
	// the latest text that a majority of the members has seen. If they have all restarted, that is the latest text on the disks. A
	// change from or to the empty text is never lost.
	InMemory(name string) Register
	// Lease is like InMemory, for a text whose every change renews a lease. The next leader cannot know of the last renewal, so it assumes
	// that there has just been one: unless the text is empty, it appends a remark that makes it differ from all earlier ones.
	Lease(name string) Register
	// Reign returns a number that changes with the leader. A caller that finds it changed after a Load may have missed a change in memory.
	Reign() uint64
}

// InMemory returns Memory.InMemory, or an ordinary register if s has no such method.
func InMemory(s Store, name string) Register {
	if m, ok := s.(Memory); ok {
		return m.InMemory(name)
	}
	return s.Register(name)
}

// Lease returns Memory.Lease, or an ordinary register if s has no such method.
func Lease(s Store, name string) Register {
	if m, ok := s.(Memory); ok {
		return m.Lease(name)
	}
	return s.Register(name)
}

// Reign returns Memory.Reign, or 0 if s has no such method.
func Reign(s Store) uint64 {
	if m, ok := s.(Memory); ok {
		return m.Reign()
	}
	return 0
}

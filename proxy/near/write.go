package near

import "ringmain/internal/command"

// Write has the keys that a client's command can change. None of these keys is cached until the client gets the reply.
// The zero value has no keys.
type Write struct {
	blocked []*guard
	all     bool // the guards of all servers are blocked
	// begunBefore is set if the command was sent before its event loop began to use this cache, see Cache.BegunBefore.
	begunBefore *Cache
}

// BegunBefore returns a Write for a command that was sent before its event loop began to use the cache c. The keys of this
// command are not known any more. So when the client gets the reply, all entries become invalid. Until then, other clients
// can still get the values from before the command.
func (c *Cache) BegunBefore() Write { return Write{begunBefore: c} }

// maxWritten is how many keys of a command are blocked one by one. If a command has more keys, the keys of all
// servers are blocked.
const maxWritten = 64

// Add adds the keys that a command can change. It must be called before the command is sent. args may be nil if the
// command has very many keys.
func (w *Write) Add(c *Cache, cmd *command.Command, args [][]byte) {
	switch {
	case !cmd.MayWrite() || cmd.Policy == command.Publish:
		return
	case args == nil:
		w.addAll(c)
		return
	case !cmd.ArityOK(len(args)):
		return // the command is refused
	}
	keys, found := cmd.KeyPositions(args), false
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		w.addKey(c, args[i])
		found = true
	}
	if !found || keys.Invalid() {
		w.addAll(c)
	}
}

// addKey adds a key if it can be in the cache.
func (w *Write) addKey(c *Cache, key []byte) {
	switch {
	case w.all || !c.matches(key):
	case len(w.blocked) == maxWritten:
		w.addAll(c)
	default:
		w.block(c.guardOf(hashOf(key)))
	}
}

// addAll adds all keys of all servers. It is called if the command has too many keys, or if its keys are not known.
func (w *Write) addAll(c *Cache) {
	if w.all {
		return
	}
	w.all = true
	for _, s := range c.servers {
		if s != nil {
			w.block(&s.guard)
		}
	}
}

func (w *Write) block(g *guard) {
	g.block()
	w.blocked = append(w.blocked, g)
}

// Empty reports whether the command has no keys that may be cached, so that Done need not be called.
func (w *Write) Empty() bool { return len(w.blocked) == 0 && w.begunBefore == nil }

// Done must be called exactly once, before the client gets the reply. From then on, no client gets a value that was
// cached before the command.
func (w *Write) Done() {
	if w.begunBefore != nil {
		w.begunBefore.Invalidate()
	}
	for _, g := range w.blocked {
		g.unblock()
	}
}

// Changed makes the entry of a key invalid, for a write that has not used a Write.
func (c *Cache) Changed(key []byte) {
	var w Write
	w.addKey(c, key)
	w.Done()
}

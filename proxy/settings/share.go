package settings

import (
	"slices"

	"ringmain/proxy/local"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// Redis does not replicate CONFIG SET. So the proxy repeats it on each replica that could take over, and leaves a note on all servers,
// by which the pool's controller knows what to give a replica that joins later.

// Note says that a client has set the parameter Name on a server. It is a script that nobody calls, so that it is no data, and a
// restart forgets it together with the value.
type Note struct{ Name, Script, Digest string }

// Notes returns the notes for all parameters that clients can set.
func Notes() (notes []Note) {
	for _, name := range local.DataSettings() {
		digest := scripts.DigestOf([]byte(noteScript(name)))
		notes = append(notes, Note{Name: name, Script: noteScript(name), Digest: string(digest[:])})
	}
	return notes
}

func noteScript(name string) string { return "-- Ringmain, a client has set " + name + "\nreturn" }

// share ends a change that all primaries have made.
func (c *change) share() {
	if !c.managed {
		c.done(nil)
		return
	}
	var notes, sets [][]byte
	for pair := range slices.Chunk(c.pairs, 2) {
		notes = append(notes, resp.AppendCommand(nil, "SCRIPT", "LOAD", noteScript(pair[0])))
		sets = append(sets, configRequest("SET", pair)) // one by one, because an older replica can lack a parameter
	}
	// The notes come first. A replica that is not awaited by then gets the values before it is in sync.
	c.rounds(c.servers, notes, func() {
		var replicas []*member
		for _, m := range c.servers {
			for _, server := range m.server.AwaitedReplicas() {
				replicas = append(replicas, &member{c: c, server: server, name: m.name})
			}
		}
		c.rounds(replicas, slices.Concat(sets, notes), func() { c.done(nil) })
	})
}

// rounds sends the servers one request after the other, and then calls next. They may refuse, but the change fails if one is lost.
func (c *change) rounds(servers []*member, requests [][]byte, next func()) {
	if len(requests) == 0 {
		next()
		return
	}
	c.round(servers, true, func(*member) []byte { return requests[0] }, func() {
		if lost := slices.IndexFunc(servers, func(m *member) bool { return m.failed }); lost >= 0 {
			c.failUncertain("a server of node " + servers[lost].name + " has not confirmed it")
			return
		}
		c.rounds(servers, requests[1:], next)
	})
}

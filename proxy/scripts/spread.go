package scripts

import (
	"maps"
	"slices"

	"ringmain/internal/backend"
	"ringmain/resp"
)

// A server that is new in a pool gets the scripts that clients have loaded at once, not only before their next call. So they also
// work through a proxy that lacks their text: another one, or this one after a restart.

// maxRemembered limits the sets of the function remember.
const maxRemembered = 4096

// remember adds a key to a set, which begins anew when it is full. It returns the set.
func remember[K comparable](set map[K]bool, key K) map[K]bool {
	if set == nil || len(set) >= maxRemembered {
		set = map[K]bool{}
	}
	set[key] = true
	return set
}

// Supply is called with all servers in use. It sends the pinned scripts to each, unless any loop has done so since its address and
// process came into use.
func (k *Known) Supply(servers []*backend.Server) {
	inUse := map[string]bool{}
	for _, server := range servers {
		name := server.Address() + " " + server.RunID()
		inUse[name] = true
		k.supply(server, name)
	}
	k.Shared.mu.Lock()
	defer k.Shared.mu.Unlock()
	maps.DeleteFunc(k.Shared.supplied, func(name string, _ bool) bool { return !inUse[name] })
}

// supply is Supply for one server. name is its key in Shared.supplied.
func (k *Known) supply(server *backend.Server, name string) {
	for _, d := range k.Shared.beginSupply(name) {
		conn := server.Conn(2, 0)
		if script := k.Find(d); script != nil && !script.LoadedOn(conn) {
			k.LoadNotes(script, conn)
			script.Loading(conn)
			request := resp.AppendCommand(nil, "SCRIPT", "LOAD", script.Body)
			conn.Send(&supply{scriptLoad{k, script, conn}, name}, 0, request, false, true)
		}
	}
}

// beginSupply returns the scripts that a server has yet to get.
func (sh *Shared) beginSupply(server string) (list []Digest) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.supplied[server] {
		return nil
	}
	sh.supplied = remember(sh.supplied, server)
	for e := sh.store.recent.Back(); e != nil; e = e.Prev() {
		if s := e.Value.(*Script); s.pinned {
			list = append(list, s.Digest)
		}
	}
	return list
}

// supply implements backend.Receiver for a request of Supply.
type supply struct {
	scriptLoad
	server string
}

// Failed lets the next call of Supply try again.
func (s *supply) Failed(seq uint64, f *backend.Failure) {
	s.scriptLoad.Failed(seq, f)
	shared := s.known.Shared
	shared.mu.Lock()
	defer shared.mu.Unlock()
	delete(shared.supplied, s.server)
}

// Pin is called when a client names one of the loop's scripts by its digest.
func (k *Known) Pin(s *Script) {
	if !s.pinned {
		s.pinned = true
		k.Shared.pin(s)
	}
}

// pin records that a client relies on the servers having a script.
func (sh *Shared) pin(s *Script) {
	sh.add(s.Digest, s.Body)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if kept := sh.store.find(s.Digest); kept != nil {
		kept.pinned = true
	}
}

// noteDerived records a guarded form or a note for Digests.
func (sh *Shared) noteDerived(d Digest) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.derived = remember(sh.derived, d)
}

// Digests returns the digests of the scripts that this process can load on a server, including their guarded forms.
func (sh *Shared) Digests() (list []string) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, d := range slices.AppendSeq(slices.Collect(maps.Keys(sh.derived)), maps.Keys(sh.store.byDigest)) {
		list = append(list, string(d[:]))
	}
	return list
}

package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

// scriptReady is called before an EVALSHA is executed or queued. If no loop has the text of the script, it asks the servers that
// can tell, because the key's own server may lack the script, and then reads its notes. It returns false if the session has to wait.
func (s *Session) scriptReady(cmd *command.Command, args [][]byte) bool {
	c, digest := s.core, args[1]
	if script := c.Scripts.FindText(digest); script != nil {
		if !script.IsWithheld(&s.Session) { // new servers get the pinned scripts
			c.Scripts.Pin(script)
		}
		return true
	}
	d, ok := scripts.ParseDigest(digest)
	if !ok || s.Checker().ReachesStrictPool() { // there, a script only exists if a client has sent its text
		return true
	}
	onQuorum := s.IsQuorumKey(cmd.FirstKey(args))
	if onQuorum && scripts.IsListedLock(digest) {
		return true // the quorum needs no text, and its locks must not wait for a pool
	}
	recall := s.function.Recall
	if recall == nil || recall.Digest != d {
		var sources []scripts.Source
		c.Servers.Snapshot().EachHome(s.Scope(), func(p router.Place) {
			sources = append(sources, scripts.Source{Facts: c.Backends[p.Server].Facts, Conn: s.SharedConn(p)})
		})
		recall = c.Scripts.Recall(d, sources)
		recall.Then = s.Writable
		s.function.Recall = recall
		if onQuorum && !recall.Ended {
			c.After(fanout.LockPatience, recall.End)
		}
	}
	if !recall.Ended {
		s.AwaitWritable()
		return false
	}
	return onQuorum || c.guards.NotesReady(&s.Session, &s.function, d, cmd.FirstKey(args), args)
}

// supplyScripts gives the servers that have come into use the scripts that clients have loaded.
func (c *Core) supplyScripts() {
	var inUse []*backend.Server
	for number, listed := range c.Servers.Snapshot().Servers {
		if server := c.Servers.Server(int32(number)); listed.Name != "" && server.Address() != "" {
			inUse = append(inUse, server)
		}
	}
	c.Scripts.Supply(inUse)
}

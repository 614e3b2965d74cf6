package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/locate"
	"ringmain/resp"
	"ringmain/router"
)

// split executes a command that can have keys on several servers, such as MGET. Each server gets a command with the
// keys that are stored there.
func (s *Session) split(cmd *command.Command, r *resp.Request, size int) (done bool) {
	args, step := r.Args[1:], 1
	if cmd.Policy == command.MultiSet {
		if !command.EachKeyHasValue(r.Args) {
			s.Answer(resp.AppendWrongArity(s.Scratch(), cmd.Name))
			return true
		}
		step = 2
	}
	for i := 0; i < len(args); i += step {
		if locate.IsReserved(args[i]) {
			s.Fail(locate.ErrReserved)
			return true
		}
	}
	c := s.core
	c.Servers.Snapshot().Split(&c.split, s.Scope(), s.Client().Database, args, step)
	if c.split.Groups() == 1 {
		s.LookUpAt(cmd, c.split.Place(0).Server)
		return s.sendWhole(s.PlaceForRead(cmd, c.split.Place(0), c.split.Keys()), cmd, r, size)
	}
	place := c.split.Place
	if c.Readers != nil {
		place = s.Reader().Parts(cmd, &c.split)
	}
	if place(0).HashSlot != 0 && !s.allInOrder(c.split.Groups(), place) || !s.AdmitsAll(c.split.Groups(), place, size) {
		return false
	}
	if s.FailIfDown(c.split.Groups(), place) || cmd.MayWrite() && s.FailIfRefused(c.split.Groups(), place) {
		return true
	}
	s.sendSplit(cmd, r.Args[0], args, step, place, size)
	return true
}

// sendSplit sends a request for each group of keys in Core.split. All keys of a group are at the same place: place(i)
// returns the place of group i. args has the client's arguments without the command's name. step is 2 if each key is
// followed by its value, and otherwise 1.
func (s *Session) sendSplit(cmd *command.Command, name []byte, args [][]byte, step int, place func(int) router.Place, size int) {
	c := s.core
	groups := c.split.Groups()
	inSync := s.BeginRead(cmd)
	m := c.merges.NewMerge(&s.Session, s.OpenSlot(size), cmd, groups)
	if !cmd.MayWrite() {
		for i := range c.split.Keys() {
			m.How.Order = append(m.How.Order, int32(c.split.GroupOf(i)))
		}
	}
	for g := range groups {
		m.AddPart(c.Servers.Server(place(g).Server).Name(), len(c.split.KeysOf(g)))
		m.Parts[g].Server = c.split.Place(g).Server
	}
	for g := range groups {
		part := fanout.AppendRequest(s.Scratch(), name, args, step, c.split.KeysOf(g))
		c.KeepScratch(part)
		if place(g).Rerouted {
			for _, k := range c.split.KeysOf(g) {
				s.RecordKey(args[int(k)*step])
			}
			c.Servers.SendRecords(s.ConnTo(place(g)), cmd.Slow)
		}
		if !inSync || !s.readGroup(m, g, place(g), part) {
			s.sendGroup(m, g, place(g), part)
		}
	}
	if c.split.Keys() > keptKeys {
		c.split = router.Split{}
	}
}

// readGroup is sendGroup for a read that replicas in sync may answer. It returns false if none does.
func (s *Session) readGroup(m *fanout.Merge, group int, p router.Place, request []byte) (sent bool) {
	read := s.inSyncRead(m, p, m.Cmd, request)
	if read != nil {
		read.conn.Send(read, uint64(group), request, false, m.Cmd.Slow)
	}
	return read != nil
}

// sendGroup sends the request for one group of keys to its place.
func (s *Session) sendGroup(m *fanout.Merge, group int, p router.Place, request []byte) {
	s.RememberWrite(m.Cmd, p)
	conn, to, keys := s.ConnTo(p), backend.Receiver(m), len(s.core.split.KeysOf(group))
	s.SendCaching(conn)
	if s.core.hedgers.Any() {
		to = s.hedged(m, uint64(group), p, m.Cmd, keys, request)
	}
	if p.HashSlot != 0 {
		to = s.Redirects().ReceiverAt(s.Scope(), p, to, m.Cmd, request)
		s.Redirects().SentKeys(p, keys)
	}
	conn.Send(to, uint64(group), request, m.Cmd.MayWrite(), m.Cmd.Slow)
}

// After a command with more than keptKeys keys, the loop frees its memory for splitting commands. After smaller
// commands, it keeps this memory for the next command.
const keptKeys = 64 << 10

// allInOrder reports whether a command can be sent to n places now. In a Redis Cluster, an earlier command of the
// client can still be redirected, and the new command might be executed before the earlier one. In this case,
// allInOrder returns false, and the session resumes when no reply is pending.
func (s *Session) allInOrder(n int, place func(int) router.Place) bool {
	for i := range n {
		if place(i).HashSlot != 0 && !s.InOrder(place(i)) {
			return false
		}
	}
	return true
}

package proxy

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/proxy/unlisted"
	"ringmain/resp"
)

// unlisted finds a command that is not in the command table. cmd is nil if the servers do not have this command either.
// If handled is true, unlisted has answered the request with an error. If waits is true, the session has to wait until
// a server has answered, and then resumes with the same request.
func (s *Session) unlisted(args [][]byte) (cmd *command.Command, handled, waits bool) {
	// Accounts with a key_prefix cannot use unlisted commands, because these might use keys of other accounts.
	// Unauthenticated clients must not cause work for servers.
	if s.tenant != nil || s.access == noAccess || fromBrowser(args[0]) {
		return nil, false, false
	}
	name := command.NameToLearn(args)
	if name == "" {
		return nil, false, false
	}
	c := s.core
	key := unlisted.Key{Pool: c.Servers.Snapshot().AllPlaces(s.scope).First, Name: name}
	l := c.learned.Find(key, c.loop.Elapsed())
	if l == nil {
		l = s.learn(key)
	}
	switch {
	case l == nil: // the server's queue is full
		return nil, false, true
	case l.Pending:
		s.waits.add(forWritable)
		l.Wait(s)
		return nil, false, true
	case l.Failure != nil:
		s.tx.Abort()
		s.answer(l.Failure)
		return nil, true, false
	case l.Command != nil && l.Command.IsContainer() && len(args) > 1:
		if cmd = l.Command.Subcommand(args[1]); cmd == nil {
			s.tx.Abort()
			s.answer(resp.AppendUnknownSubcommand(s.scratch(), l.Command.Name, args[1]))
		}
		return cmd, cmd == nil, false
	}
	return l.Command, false, false
}

// learn asks a server for the COMMAND INFO of a command. If the server's queue is full, it returns nil, and the session
// resumes when there is room.
func (s *Session) learn(key unlisted.Key) *unlisted.Answer {
	c, place := s.core, s.anyPlace()
	request := resp.AppendCommand(nil, "COMMAND", "INFO", key.Name)
	server := c.Servers.Server(place.Server)
	if !server.Admits(len(request)) {
		s.waitFor(server)
		return nil
	}
	l := c.learned.Add(key, c.loop)
	server.Conn(2, s.database(place)).Send(l, 0, request, false, false)
	return l
}

// fromBrowser reports whether a command name shows that the client sends HTTP. A malicious web page can make a browser
// send an HTTP request to Ringmain's port, with Redis commands in it. So Ringmain closes such connections, like Redis.
func fromBrowser(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}

package unlisted

import (
	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// Command finds the command of a request. cmd is nil if the servers do not have it either. Unless refusal is nil, it is
// the reply. If waits is true, the session has to wait until a server has answered, and then resumes with the same request.
func (a *Answers) Command(s *session.Session, args [][]byte) (cmd *command.Command, refusal []byte, waits bool) {
	name := command.NameToLearn(args)
	if name == "" {
		return nil, nil, false
	}
	key := Key{Pool: s.Servers().Snapshot().AllPlaces(s.Scope()).First, Name: name}
	l := a.find(key, s.Loop.Elapsed())
	if l == nil {
		l = a.learn(s, key)
	}
	switch {
	case l == nil: // the server's queue is full
		return nil, nil, true
	case l.Pending:
		s.AwaitWritable()
		l.wait(s)
		return nil, nil, true
	case l.Failure != nil:
		return nil, l.Failure, false
	case l.Command != nil && l.Command.IsContainer() && len(args) > 1:
		if cmd = l.Command.Subcommand(args[1]); cmd == nil {
			refusal = resp.AppendUnknownSubcommand(nil, l.Command.Name, args[1])
		}
		return cmd, refusal, false
	}
	return l.Command, nil, false
}

// learn asks a server for the COMMAND INFO of a command. If the server's queue is full, it returns nil, and the session
// resumes when there is room.
func (a *Answers) learn(s *session.Session, key Key) *Answer {
	place := s.AnyPlace()
	request := resp.AppendCommand(nil, "COMMAND", "INFO", key.Name)
	server := s.Servers().Server(place.Server)
	if !server.Admits(len(request)) {
		s.WaitFor(server)
		return nil
	}
	l := a.add(key, s.Loop.Events)
	server.Conn(2, s.Database(place)).Send(l, 0, request, false, false)
	return l
}

package scripts

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/resp"
)

var requestFunctions = resp.AppendCommand(nil, "FUNCTION", "LIST")

// OnlyReads reports whether a request calls a script or function with the flag no-writes. Only a server knows the flags of a
// function. While it is asked, waits is true, and the session resumes with the same request. call keeps the answers.
func (g *Planner) OnlyReads(s Session, call *Call, cmd *command.Command, args [][]byte) (reads, waits bool) {
	switch {
	case ByText(cmd):
		return declaresNoWrites(string(args[1])), false
	case ByDigest(cmd):
		script := g.known.FindText(args[1])
		return script != nil && declaresNoWrites(script.Body), false
	case !IsFunction(cmd):
		return false, false
	}
	l := call.flags[string(args[1])]
	if l == nil {
		l = askForFlags(s, call, cmd, args)
	}
	if l == nil {
		return false, true
	}
	if !l.ended {
		s.AwaitWritable()
		l.then = s.Writable
	}
	return l.function.ReadOnly(), !l.ended
}

// askForFlags asks the server of an FCALL for its functions. It returns nil if the session has to wait for room.
func askForFlags(s Session, call *Call, cmd *command.Command, args [][]byte) *libraries {
	var keys locate.Keys
	s.Checker().Check(&keys, cmd, args)
	if !keys.Found || keys.Text != "" {
		keys.Place = s.AnyPlace()
	}
	if !s.Admits(keys.Place, len(requestFunctions)) {
		return nil
	}
	l := &libraries{name: bytes.Clone(args[1]), then: func() {}}
	if call.flags == nil {
		call.flags = map[string]*libraries{}
	}
	call.flags[string(args[1])] = l
	s.ConnTo(keys.Place).Send(l, 0, requestFunctions, false, false)
	return l
}

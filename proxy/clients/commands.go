package clients

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// answer is what one loop has found.
type answer struct {
	lines  []clientLine
	killed int
}

// clientLine is the line about a client in the reply to CLIENT LIST.
type clientLine struct {
	id   int64
	text []byte
}

// typicalLine is the initial capacity of the buffer for a clientLine, in bytes. Most lines are not longer.
const typicalLine = 320

// List executes CLIENT LIST. It leaves out the clients that the sender's account may not see.
func List(s *session.Session, args [][]byte) (done bool) {
	filter, text := local.ParseClientFilter(args[2:])
	if text != "" {
		s.Fail(text)
		return true
	}
	viewer := s.User()
	return askLoops(s, func(peers iter.Seq[*session.Session]) (a answer) {
		for p := range peers {
			if matches(p, filter, viewer) {
				line := AppendLine(make([]byte, 0, typicalLine), p)
				a.lines = append(a.lines, clientLine{p.Client().ID, append(line, '\n')})
			}
		}
		return a
	}, func(answers []answer) []byte {
		var lines []clientLine
		for _, a := range answers {
			lines = append(lines, a.lines...)
		}
		slices.SortFunc(lines, func(a, b clientLine) int { return cmp.Compare(a.id, b.id) })
		var list bytes.Buffer
		for _, line := range lines {
			list.Write(line.text)
		}
		return resp.AppendVerbatim(nil, s.Client().Protocol, list.String())
	})
}

// oldKill is the number of arguments in the old form of the command: CLIENT KILL address.
const oldKill = 3

// Kill executes CLIENT KILL. A client that kills itself gets the reply first. answers knows the accounts.
func Kill(s *session.Session, answers *local.Answers, args [][]byte) (done bool) {
	filter, text := local.ParseKill(args, s.Client().ID, func(name string) bool { return userVisible(s, answers, name) })
	if text != "" {
		s.Fail(text)
		return true
	}
	oldForm, user := len(args) == oldKill, s.User()
	return askLoops(s, func(peers iter.Seq[*session.Session]) (a answer) {
		for p := range peers {
			switch {
			case !matches(p, filter, user):
				continue
			case p == s:
				p.End()
			default:
				p.Kill()
			}
			a.killed++
		}
		return a
	}, func(all []answer) []byte {
		killed := 0
		for _, a := range all {
			killed += a.killed
		}
		return local.AppendKilled(nil, oldForm, killed)
	})
}

// userVisible reports whether an account with this name exists and is visible to the client. If the client's account
// has a key_prefix, the client only knows its own account.
func userVisible(s *session.Session, answers *local.Answers, name string) bool {
	if u := s.User(); u != nil && u.Tenant != nil {
		return name == s.Client().UserName()
	}
	return answers.UsersFor(s.Client()).Knows(name)
}

// askLoops calls question on every loop, with the connected clients of this loop. Then it answers the command with the
// result of reply, or with an error if a loop could not be asked. If it returns false, the command must wait.
func askLoops(s *session.Session, question func(iter.Seq[*session.Session]) answer, reply func([]answer) []byte) (done bool) {
	ask := func(l *session.Loop) answer { return question(connected(l)) }
	return session.QueryLoops(s, ask, func(seq uint64, answers []answer, lost bool) {
		if lost {
			s.Reply(seq, []byte(session.ErrLoopQuery), true)
			return
		}
		s.Reply(seq, reply(answers), true)
	})
}

// connected yields the clients of a loop that are not gone.
func connected(l *session.Loop) iter.Seq[*session.Session] {
	return func(yield func(*session.Session) bool) {
		for _, s := range l.Sessions() {
			if !s.Gone() && !yield(s) {
				return
			}
		}
	}
}

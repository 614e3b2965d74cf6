package session

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/metric"
	"ringmain/proxy/observe"
)

// Answer sends Ringmain's own reply to the current command, after the pending replies to earlier commands. reply is the
// complete reply.
func (s *Session) Answer(reply []byte) { s.answerWith(resultOf(reply), reply) }

// answerWith sends Ringmain's own reply to the current command, like answer. result says how the statistics count the
// reply.
func (s *Session) answerWith(result metric.Result, reply []byte) {
	if a := &s.Loop.attempt; a.s == s {
		if s.withholds(reply) {
			return
		}
		a.refused = result == metric.ResultClusterDown
	}
	s.outage.countWait(waitEndOf(result))
	index := commandIndex(s.Last)
	s.Loop.families[index].Results[result]++
	s.Loop.countAnswer(index, s.Last, result)
	if result != metric.ResultOK {
		s.Loop.countError(reply)
	}
	if s.Last != nil && s.Loop.records.ShouldLog(0) { // the slow log is set to contain every command
		var n observe.Note
		n.Keep(s.Loop.requestText())
		o := observe.Outcome{Address: s.RemoteAddr(), Name: s.client.Name, Failed: result != metric.ResultOK}
		if o.Failed {
			o.Err = errorWord(reply)
		}
		s.Loop.slowLog.Record(&n, o, true, false)
	}
	switch {
	case s.NoReply:
	case s.replies.empty():
		s.write(reply)
	default:
		s.replyInOrder(reply)
	}
}

// replyInOrder sends a reply or a push after the pending replies. It does not add the reply to the statistics.
func (s *Session) replyInOrder(reply []byte) {
	sl := s.replies.at(s.OpenSlot(0))
	sl.counted, sl.edit = true, nil
	s.Reply(s.replies.tail-1, reply, true)
}

// Unsupported answers a command with an error, although Redis would execute the command. The statistics count these
// errors separately.
func (s *Session) Unsupported(text string) {
	s.answerWith(metric.ResultRefused, redcon.AppendError(s.Scratch(), text))
}

// Fail answers with an error. text begins with the error code, such as ERR.
func (s *Session) Fail(text string) { s.Answer(redcon.AppendError(s.Scratch(), text)) }

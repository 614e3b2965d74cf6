package fanout

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// withoutBusy returns the parts whose servers are neither down nor busy. If there are none, it returns
// all parts.
func withoutBusy(parts []Part) []Part {
	var usable []Part
	for _, p := range parts {
		if p.Failure == "" && !p.errorKind().Is(servererr.Busy, servererr.Loading) {
			usable = append(usable, p)
		}
	}
	if len(usable) == 0 {
		return parts
	}
	return usable
}

// errorKind classifies the reply, which may be an error code without further words.
func (p *Part) errorKind() servererr.Kind {
	if text, isError := resp.ErrorText(p.firstChunk()); isError {
		return servererr.KindOf(text)
	}
	return servererr.OfReply(p.firstChunk()) // a long error goes on in the next chunk
}

// emitExist emits 1 for each script that exists, and 0 for the others. A script exists if all
// servers have it. If Ringmain has a copy, it is enough that one server has the script, because
// Ringmain can load it on the others. A script that only Ringmain has does not count, because no
// server has checked yet that it is valid.
func emitExist(emit func([]byte), cmd *Command, parts []Part) {
	replies := make([]elements, len(parts))
	for i := range parts {
		replies[i] = elements{pieces: parts[i].Reply}
		replies[i].line()
	}
	out := redcon.AppendArray(nil, len(cmd.Stored))
	for _, stored := range cmd.Stored {
		having := 0 // the number of servers that have the script
		for i := range replies {
			if n, ok := resp.Integer(replies[i].next()); ok && n == 1 {
				having++
			}
		}
		var exists int64
		if having == len(parts) || stored && having > 0 {
			exists = 1
		}
		out = redcon.AppendInt(out, exists)
	}
	emit(out)
}

// killResult is the result of SCRIPT KILL or FUNCTION KILL on a server. If the results of the servers
// differ, the client gets the one with the highest value.
type killResult int

const (
	notRunning killResult = iota + 1 // no script was running
	killFailed                       // the server has returned another error
	killed
	unkillable // the script has already written, so it cannot be killed
)

// killResult returns the result of a part of SCRIPT KILL or FUNCTION KILL.
func (p *Part) killResult() killResult {
	switch {
	case p.errorKind() == servererr.Unkillable:
		return unkillable
	case p.Failure == "" && p.usable(OK):
		return killed
	case p.errorKind() == servererr.NotBusy:
		return notRunning
	}
	return killFailed
}

// emitKilled merges the replies to SCRIPT KILL or FUNCTION KILL: it emits the one with the highest
// killResult.
func emitKilled(emit func([]byte), parts []Part) {
	var most killResult
	text := "" // of the error; "" if a script was killed
	for i := range parts {
		result := parts[i].killResult()
		if result <= most {
			continue
		}
		most, text = result, ""
		if result != killed {
			text = parts[i].failure()
		}
	}
	if text == "" {
		emit(redcon.AppendOK(nil))
		return
	}
	emit(redcon.AppendError(nil, text))
}

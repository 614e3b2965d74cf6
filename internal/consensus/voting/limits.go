package voting

import (
	"strings"
	"time"

	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// This file finds out how close a server is to its limits, and whether it refuses scripts. That is only for the Status and the log:
// a server that refuses is still asked, because it can still release locks, and may have room again at any time.

// Usage is what a server has reported at its latest examination. A limit is 0 if there is none, or if the server does not tell it.
type Usage struct {
	// Memory is the number of bytes that count for MaxMemory.
	Memory, MaxMemory   int64
	Clients, MaxClients int64
	Keys                int64
	// Unsaved is set if the latest attempt to write or rewrite the append-only file has failed.
	Unsaved bool
	// ClockError is as from serverinfo.ClockError. No vote depends on it.
	ClockError time.Duration
	// mayRefuse is set if the server may refuse writes. That also depends on settings that INFO lacks.
	mayRefuse bool
}

func readUsage(info serverinfo.Info) Usage {
	u := Usage{
		Memory: max(0, info.Number("used_memory")-info.Number("mem_not_counted_for_evict")), MaxMemory: max(0, info.Number("maxmemory")),
		Clients: max(0, info.Number("connected_clients")), MaxClients: max(0, info.Number("maxclients")), Keys: info.Keys(0),
		Unsaved: info.Text("aof_enabled") == "1" && (info.Text("aof_last_write_status") == "err" || info.Text("aof_last_bgrewrite_status") == "err"),
	}
	isFull := u.MaxMemory > 0 && u.Memory >= u.MaxMemory-u.MaxMemory/100
	needsReplicas := info.Text("min_slaves_good_slaves") != "" // only there with min-replicas-to-write
	u.mayRefuse = isFull || needsReplicas || info.SaveFailed()
	return u
}

// MaxEpochs is the number of epochs that the ballots of counters have room for. Each repair uses one.
const MaxEpochs = 1<<16 - 1

// Obstacle is why a server that runs refuses scripts or connections.
type Obstacle string

// The obstacles. They are part of the API and of the metrics.
const (
	OutOfMemory    Obstacle = "maxmemory"
	CannotSave     Obstacle = "disk"
	NoReplicas     Obstacle = "min_replicas"
	Busy           Obstacle = "busy"
	NoRights       Obstacle = "acl"
	TooManyClients Obstacle = "maxclients"
)

// obstacleReasons do not quote the server, because logState would log each new text.
var obstacleReasons = map[Obstacle]string{
	OutOfMemory: "refuses writes, because it has reached its maxmemory (OOM)",
	CannotSave:  "refuses writes, because it cannot write to its disk (MISCONF)",
	NoReplicas:  "refuses writes, because min-replicas-to-write is set (NOREPLICAS)",
	Busy:        "refuses commands, because a script keeps running (BUSY)",
	NoRights:    "refuses commands that the ACL of this proxy's account lacks (NOPERM)",

	TooManyClients: "refuses connections, because it has reached its maxclients",
}

// obstacleIn returns the obstacle that the text of an error reply shows, or "".
func obstacleIn(text []byte) Obstacle {
	switch kind := servererr.KindOf(text); {
	case kind == servererr.OutOfMemory:
		return OutOfMemory
	case kind == servererr.CannotSave:
		return CannotSave
	case kind == servererr.NoReplicas:
		return NoReplicas
	case kind == servererr.Busy:
		return Busy
	case kind == servererr.TooManyClients:
		return TooManyClients
	case kind == servererr.NoPermission, kind == servererr.Generic && deniesInScript(string(text)):
		return NoRights
	}
	return ""
}

// deniesInScript recognises the errors of Redis 7.0 and of later versions for a command in a script that the ACL forbids.
func deniesInScript(text string) bool {
	return strings.Contains(text, "The user executing the script can't") || strings.Contains(text, "ACL failure in script")
}

// refusal is the latest obstacle of a server. It ends when checkWrites succeeds. But that does not need all rights, so NoRights ends
// when the same script succeeds, or at the time until.
type refusal struct {
	obstacle Obstacle
	script   *Script
	until    time.Duration
}

// rightsSpan is how long NoRights is reported if the script is not sent again.
const rightsSpan = 30 * time.Second

// obstacle returns why the server refuses scripts, or "".
func (s *server) obstacle() Obstacle {
	if s.refusal.obstacle == NoRights && s.now() >= s.refusal.until {
		return ""
	}
	return s.refusal.obstacle
}

// noteRefusal must be called with the text of each error reply to a script. script is nil for checkWrites.
func (s *server) noteRefusal(script *Script, text []byte) {
	if obstacle := obstacleIn(text); obstacle != "" {
		s.refusal = refusal{obstacle: obstacle, script: script, until: s.now() + rightsSpan}
	}
}

// noteSuccess must be called for each script that the server has executed.
func (s *server) noteSuccess(script *Script) {
	if r := s.refusal; r.obstacle == NoRights && r.script != nil && r.script.Name == script.Name { // a batch has the name of its script
		s.refusal = refusal{}
	}
}

// noteUsage must be called after each complete examination. A healthy server gets no further request.
func (s *server) noteUsage(u Usage) {
	s.usage = u
	if obstacle := s.obstacle(); u.mayRefuse || obstacle != "" && obstacle != NoRights {
		s.checkWrites()
	}
}

// absentKey never exists.
const absentKey = "__ringmain:absent"

// checkWrites sends a write that changes nothing. So it costs no fsync, but the server refuses it like any other.
func (s *server) checkWrites() {
	s.q.send(s.index, func(reply []byte, failed string) {
		switch text, isError := resp.ErrorText(reply); {
		case failed != "":
		case isError:
			s.noteRefusal(nil, text)
		case s.refusal.obstacle != NoRights:
			s.refusal = refusal{}
		}
	}, "SET", absentKey, "", "XX")
}

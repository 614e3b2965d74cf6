package scripts

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/locate"
)

// This file recognises the scripts that the operator is told about.

// reportRefusal tells the operator if the error reply of a guarded call comes from its guard. script is nil for a function.
func reportRefusal(s Session, pool string, cmd *command.Command, script *Script, reply []byte) {
	cause := causeOf(reply)
	if cause == misfit.None {
		return
	}
	example := misfit.Example{Command: cmd.Name, Database: s.Client().Database}
	if script != nil {
		example.Script = string(script.Digest[:8])
	}
	s.ReportRefusal(misfit.Refusal{Cause: cause, Pool: pool}, example, nil, cause.Explain().Reason)
}

// IsCrossSlot reports whether the error in keys is CROSSSLOT.
func IsCrossSlot(keys *locate.Keys) bool { return keys.IsApart() || keys.Text == ErrMixedKeys }

// IsRefusedAsMixed reports whether a request calls a script or function, and gets CROSSSLOT without asking for it, as Redisson's probe does.
func IsRefusedAsMixed(keys *locate.Keys, cmd *command.Command, args [][]byte) bool {
	return Runs(cmd.ID()) && IsCrossSlot(keys) && !isRedissonProbe(cmd, args)
}

// jobCommands add jobs to a queue, or take them.
var jobCommands = []string{"lpush", "rpush", "lpop", "rpop", "rpoplpush", "lmove", "zpopmin", "xadd"}

// MovesJobs reports whether the script of an EVAL or EVALSHA names a command with which queues work. A stored text is only searched once.
func (k *Known) MovesJobs(cmd *command.Command, args [][]byte) bool {
	var s *Script
	if ByDigest(cmd) {
		s = k.FindText(args[1])
	} else if len(args[1]) <= MaxBody {
		s = k.Peek(args[1])
	}
	if s != nil && !s.searched {
		s.searched, s.movesJobs = true, slices.ContainsFunc(jobCommands, func(name string) bool { return isQuotedIn(s.Body, name) })
	}
	return s != nil && s.movesJobs
}

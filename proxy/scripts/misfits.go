package scripts

import (
	"slices"

	"ringmain/internal/command"
	locks "ringmain/internal/consensus/lock/scripts"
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

// Use says what a script shows about its keys.
type Use struct {
	// MovesJobs is set if it names a command with which queues work.
	MovesJobs bool
	// IsOnLock is set if its keys are locks that a quorum could keep. Without TakesLock, it releases, extends or reads them.
	IsOnLock, TakesLock bool
}

// UseOf returns the Use of the script in an EVAL or EVALSHA.
func (k *Known) UseOf(cmd *command.Command, args [][]byte) Use {
	if ByText(cmd) {
		if len(args[1]) > MaxBody {
			return Use{}
		}
		return k.Peek(args[1]).use()
	}
	if s := k.FindText(args[1]); s != nil {
		return s.use()
	}
	return lockUse(locks.BySHA(string(args[1])))
}

// use only examines a text once.
func (s *Script) use() Use {
	if !s.searched {
		s.IsOfLockLibrary()
		s.searched, s.movesJobs = true, slices.ContainsFunc(jobCommands, func(name string) bool { return isQuotedIn(s.Body, name) })
	}
	return Use{s.movesJobs, s.lockUse.IsOnLock, s.lockUse.TakesLock}
}

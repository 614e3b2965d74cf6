package scripts

import "ringmain/internal/command"

var (
	evalID      = command.ByName([]byte("eval")).ID()
	evalROID    = command.ByName([]byte("eval_ro")).ID()
	evalshaID   = command.ByName([]byte("evalsha")).ID()
	evalshaROID = command.ByName([]byte("evalsha_ro")).ID()
	fcallID     = command.ByName([]byte("fcall")).ID()
	fcallROID   = command.ByName([]byte("fcall_ro")).ID()
)

// Runs reports whether the command with this ID is EVAL, EVALSHA, FCALL, or the read-only form of one of them.
func Runs(id int) bool {
	return id == evalID || id == evalshaID || id == fcallID || id == evalROID || id == evalshaROID || id == fcallROID
}

// ByText reports whether a command is EVAL or its read-only form.
func ByText(cmd *command.Command) bool { return cmd.ID() == evalID || cmd.ID() == evalROID }

// ByDigest reports whether a command is EVALSHA or its read-only form.
func ByDigest(cmd *command.Command) bool { return cmd.ID() == evalshaID || cmd.ID() == evalshaROID }

// UnknownDigest is a digest that no script has. An EVALSHA with this digest makes the server return its own NOSCRIPT error.
const UnknownDigest = "0000000000000000000000000000000000000000"

// IsFunction reports whether a command is FCALL or its read-only form.
func IsFunction(cmd *command.Command) bool { return cmd.ID() == fcallID || cmd.ID() == fcallROID }

// readOnlyFunction reports whether a command is FCALL_RO.
func readOnlyFunction(cmd *command.Command) bool { return cmd.ID() == fcallROID }

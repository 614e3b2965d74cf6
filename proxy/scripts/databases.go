package scripts

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/router"
)

// A script that names a database cannot run in a refuge: it would use that database of the wrong server, while clients use the database's
// own refuge.

// ErrLeavesRefuge is the error for such a call.
const ErrLeavesRefuge = "CLUSTERDOWN a script that calls SELECT, MOVE or COPY with DB cannot run while the server of its keys is out"

// namesDatabase reports whether a command uses another database than the selected one. args has nil for unknown arguments.
func namesDatabase(cmd *command.Command, args [][]byte) bool {
	isOption := func(arg []byte) bool { return command.IsWord(arg, "db") }
	return cmd.Name == "select" || cmd.Name == "move" || cmd.Name == "copy" && slices.ContainsFunc(args, isOption)
}

// MayLeaveDatabase reports whether a call with Plan.LeavesDatabase may be sent to a place. The call may never reach that command, so
// pools that only reroute database 0 run it.
func MayLeaveDatabase(snapshot *router.Snapshot, at router.Place) bool {
	return !at.Rerouted || snapshot.RefugesOf(at.Server).Databases == 0
}

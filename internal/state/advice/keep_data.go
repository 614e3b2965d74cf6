package advice

// ClientsStopMove says that a move waits for the direct clients that a clause names, and what to do.
func ClientsStopMove(clause string) string {
	return "no key moves while " + clause + ". Switch them to Ringmain, or stop them: the move then goes on by itself. " +
		"To move now, and leave their later writes behind, run ringmain reload --force"
}

// ClientsStopCommand is ClientsStopMove for ringmain servers, which is not tried again.
func ClientsStopCommand(clause string) string {
	return "no key moves while " + clause + ". Switch them to Ringmain, or stop them, and repeat the command. " +
		"To move now, and leave their later writes behind, add --force"
}

// KeptData says why a server that has left with its data cannot join. It continues a sentence about that server.
const KeptData = "has left a pool with its keys (moves.keep_data), and their values are outdated: use an empty server. " +
	"To move back to this one, first delete its keys with FLUSHALL there"

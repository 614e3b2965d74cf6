package cli

import (
	"os"

	"github.com/google/renameio/v2/maybe"
)

const programDetails = `The form program copies this program to FILE. The container image has no other tool for that, and the
Helm chart needs the program beside a server, to restore a backup.`

// copyProgram runs `ringmain generate program`. args are the arguments after these words.
func copyProgram(flags *Flags, args []string) int {
	switch {
	case len(args) == 0 || args[0] == "":
		return flags.UsageError("missing argument FILE")
	case len(args) > 1:
		return flags.UsageError("unexpected argument %q", args[1])
	}
	if err := copyProgramTo(args[0]); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// copyProgramTo replaces the file in one step, except on Windows, because an earlier copy may be running.
func copyProgramTo(path string) error {
	own, err := os.Executable()
	if err != nil {
		return err
	}
	program, err := os.ReadFile(own)
	if err != nil {
		return err
	}
	if err := maybe.WriteFile(path, program, 0o755); err != nil {
		return err
	}
	return os.Chmod(path, 0o755) // a file that is replaced passes its mode on
}

package cli

import (
	"errors"
	"io"
	"os"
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

// copyProgramTo replaces the file in one step, because an earlier copy may be running.
func copyProgramTo(path string) error {
	own, err := os.Executable()
	if err != nil {
		return err
	}
	from, err := os.Open(own)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	unfinished := path + ".unfinished"
	to, err := os.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err = errors.Join(err, to.Close()); err == nil {
		err = os.Rename(unfinished, path)
	}
	if err != nil {
		_ = os.Remove(unfinished)
	}
	return err
}

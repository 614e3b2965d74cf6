package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"ringmain/internal/config"
	"ringmain/internal/wording"
)

var importCommand = Command{
	Name: "import", Arguments: "nutcracker FILE [--output FILE] [--allow-open]",
	Summary: "Convert the configuration of twemproxy",
	Details: `FILE is the configuration of twemproxy, nutcracker.yml. Each of its pools becomes a listener
with a pool of its own. Every key stays on its server. The command lists settings without a
counterpart in Ringmain on standard error, and at the top of the new configuration.`,
}

// importFile runs `ringmain import`.
func importFile(_ context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(importCommand, stdout, stderr)
	output := flags.String("output", "", "write to this `FILE`, which must not exist yet, instead of standard output")
	open := flags.Bool("allow-open", false, "let other machines connect to pools without a password")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing arguments nutcracker and FILE")
	case rest[0] != "nutcracker":
		return flags.UsageError("unknown program %q: only nutcracker is supported", rest[0])
	case len(rest) == 1:
		return flags.UsageError("missing argument FILE")
	case len(rest) > 2:
		return flags.UsageError("unexpected argument %q", rest[2])
	}
	if _, err := os.Lstat(*output); *output != "" && err == nil {
		return flags.Fail(existsError(*output))
	}
	imported, err := config.LoadNutcracker(rest[1], *open)
	if problems := (config.Problems)(nil); errors.As(err, &problems) {
		fmt.Fprintln(stderr, problems.Error())
		fmt.Fprintf(stderr, "%s is not imported: %s\n", rest[1], problems.Count())
		return ExitError
	}
	if err == nil {
		err = writeImported(imported, *output, stdout, stderr)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// writeImported writes the new configuration to a file, or to stdout if output is "". Notes and a summary go to stderr.
func writeImported(imported *config.Imported, output string, stdout, stderr io.Writer) (err error) {
	for _, note := range imported.Notes {
		fmt.Fprintln(stderr, note.Error())
	}
	if output == "" {
		_, err = stdout.Write(imported.YAML)
	} else {
		err = writeNew(output, imported.YAML)
	}
	if err != nil {
		return err
	}
	c := imported.Config
	fmt.Fprintf(stderr, "%s: %s, %s, %s\n", cmp.Or(output, "imported"), wording.Count(len(c.Listeners), "listener"),
		wording.Count(len(c.Pools), "pool"), wording.Count(len(imported.Notes), "note"))
	return nil
}

// existsError returns the error for an output file that already exists. `ringmain import` never overwrites a file.
func existsError(name string) error {
	return fmt.Errorf("%s exists already: choose another name with --output, or move the file away", name)
}

// writeNew creates a file. Only its owner can read it, because it may contain a password.
func writeNew(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	switch {
	case errors.Is(err, fs.ErrExist):
		return existsError(name)
	case err != nil:
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

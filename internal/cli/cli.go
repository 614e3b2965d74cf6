// Package cli has the commands of the program, except for serve and version. Some commands check or
// explain a configuration, or convert a configuration of twemproxy. Others send requests to a
// running Ringmain, or set up the servers of quorums.
package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"ringmain/internal/config"
)

// Exit codes of the program.
const (
	ExitOK    = 0
	ExitError = 1 // the command failed
	ExitUsage = 2 // the command line is invalid
	// ringmain status has these for its verdict.
	ExitWarning  = 3
	ExitCritical = 4
)

// Command is one of the program's commands.
type Command struct {
	// Name is the first argument on the command line. Arguments describes the other arguments in the usage text, for
	// example "[FILE]".
	Name, Arguments string
	// Summary is one line for the list of commands.
	Summary string
	// Details has further paragraphs for the help about this command. It can be empty.
	Details string
	// Run executes the command with the arguments after its name, and returns the exit code. It
	// returns early if ctx ends.
	Run func(ctx context.Context, args []string, stdout, stderr io.Writer) int
}

// Commands returns the commands of this package, in no particular order.
func Commands() []Command {
	return []Command{
		checkCommand.withRun(check), planCommand.withRun(plan), explainCommand.withRun(explain), configCommand.withRun(printConfig),
		importCommand.withRun(importFile), probeCommand.withRun(probe), demoCommand.withRun(runDemo),
		drainCommand.withRun(drain), undrainCommand.withRun(undrain), adoptCommand.withRun(adopt), serversCommand.withRun(runServers),
		failoverCommand.withRun(failOver), rebuildCommand.withRun(rebuild),
		moveCommand.withRun(runMove), reloadCommand.withRun(reload), rehomeCommand.withRun(rehome), cleanCommand.withRun(clean),
		statusCommand.withRun(runStatus), topCommand.withRun(top), quorumCommand.withRun(runQuorum), scaleCommand.withRun(runScale),
		attendCommand.withRun(runAttend), backupCommand.withRun(runBackup), restoreCommand.withRun(runRestore), dismissCommand.withRun(runDismiss),
		installCommand.withRun(runInstall), keepCommand.withRun(runKeep),
	}
}

// withRun returns a copy of c with the given function as Run. The declaration of c cannot set Run itself: the function
// check, for example, uses checkCommand, and Go does not allow such a cycle.
func (c Command) withRun(run func(context.Context, []string, io.Writer, io.Writer) int) Command {
	c.Run = run
	return c
}

// Usage returns the syntax of the command for the usage text, for example "ringmain check [FILE]".
func (c Command) Usage() string {
	return strings.TrimRight("ringmain "+c.Name+" "+c.Arguments, " ")
}

// Flags are the flags of one command.
type Flags struct {
	*flag.FlagSet
	command        Command
	stdout, stderr io.Writer
	source         *Source         // nil unless the command reads a configuration
	hidden         []string        // the flags that the help leaves out
	forms          map[string]form // by first argument; may be nil
}

// NewFlags returns an empty set of flags for a command. The caller adds the flags with the methods of flag.FlagSet. The
// Flags write help to stdout, and errors to stderr.
func NewFlags(c Command, stdout, stderr io.Writer) *Flags {
	f := &Flags{FlagSet: flag.NewFlagSet(c.Name, flag.ContinueOnError), command: c, stdout: stdout, stderr: stderr}
	f.SetOutput(io.Discard)
	return f
}

// list defines a flag for a whole list. As with any flag, the last one counts, but the user is told that the others do not.
func (f *Flags) list(name, usage string) *string {
	list := new(string)
	f.Func(name, usage, func(value string) error {
		if *list != "" && *list != value {
			fmt.Fprintf(f.stderr, "warning: only the last --%s is used: write one list, with commas\n", name)
		}
		*list = value
		return nil
	})
	return list
}

// Given reports whether the user has set the flag with the given name on the command line.
func (f *Flags) Given(name string) (given bool) {
	f.Visit(func(one *flag.Flag) { given = given || one.Name == name })
	return given
}

// Parse reads the flags, and returns the other arguments. The flags can come before, between and after the other
// arguments. After an argument "--", there are no more flags. If done is true, Parse has printed help or an error, and
// the command must end with the exit code that Parse returns.
func (f *Flags) Parse(args []string) (rest []string, code int, done bool) {
	for {
		all := args
		err := f.FlagSet.Parse(args)
		if errors.Is(err, flag.ErrHelp) {
			f.help()
			return nil, ExitOK, true
		}
		if err != nil {
			return nil, f.UsageError("%v%s", err, flagHint(err)), true
		}
		args = f.Args()
		read := len(all) - len(args)
		if len(args) == 0 || read > 0 && all[read-1] == "--" {
			if f.source != nil {
				if err := f.source.choose(f); err != nil {
					return nil, f.UsageError("%v", err), true
				}
			}
			return append(rest, args...), 0, false
		}
		if len(rest) == 0 {
			f.narrow(args[0])
		}
		rest, args = append(rest, args[0]), args[1:]
	}
}

// UsageError prints an error about the command line and the correct usage. It returns the exit code.
func (f *Flags) UsageError(format string, args ...any) int {
	fmt.Fprintf(f.stderr, "ringmain %s: %s\nusage: %s\n", f.command.Name, config.HideLogins(fmt.Sprintf(format, args...)), f.command.Usage())
	return ExitUsage
}

// Unexpected prints a UsageError about an argument that the command does not accept. It returns the exit code.
func (f *Flags) Unexpected(argument string) int {
	return f.UsageError("unexpected argument %q%s", argument, FileHint(argument))
}

// FileHint returns a hint for users who have forgotten to write --config before the name of the configuration file, or
// --node before a URL, or have pasted a flag with other dashes. For other arguments, FileHint returns "".
func FileHint(argument string) string {
	if hasOddDash(argument) {
		return ": a flag begins with two hyphens, so type them again"
	}
	if strings.Contains(argument, "://") || strings.Contains(argument, ":") && config.CheckServer("node", argument) == nil {
		return ": write --node before the URL of each server"
	}
	info, err := os.Stat(argument)
	if err != nil || info.IsDir() {
		return ""
	}
	return fmt.Sprintf(": to use this configuration file, write --config %s", argument)
}

// Fail prints the reason why a command failed, and returns the exit code. It prints nothing if the program that reads the
// output has ended early, as in `ringmain plan | head`.
func (f *Flags) Fail(err error) int {
	if usage, ok := errors.AsType[usageError](err); ok {
		return f.UsageError("%v", usage)
	}
	var output *fs.PathError
	if errors.As(err, &output) && errors.Is(output.Err, syscall.EPIPE) {
		return ExitError
	}
	fmt.Fprintf(f.stderr, "ringmain %s: %s\n%s", f.command.Name, config.HideLogins(err.Error()), f.nextStep(err))
	return ExitError
}

func (f *Flags) help() {
	if to, ok := f.stdout.(*flagReceiver); ok {
		to.flags = f.shown()
		return
	}
	c := f.command
	fmt.Fprintf(f.stdout, "usage: %s\n\n%s.\n", c.Usage(), c.Summary)
	if c.Details != "" {
		fmt.Fprintf(f.stdout, "\n%s\n", c.Details)
	}
	for i, d := range f.shown() {
		if i == 0 {
			fmt.Fprintln(f.stdout, "\nFlags:")
		}
		fmt.Fprintf(f.stdout, "  %s\n      %s\n", d.usage(), d.explanation())
	}
}

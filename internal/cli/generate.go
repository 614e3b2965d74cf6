package cli

import (
	"context"
	"flag"
	"fmt"
	"io"
	"regexp"
	"strings"

	"ringmain/internal/config"
)

var generateCommand = Command{
	Name: "generate", Arguments: "config [sidecar|cache|durable|pass-through|full] | production HOST... | schema|man|bash|zsh|fish | program FILE",
	Summary: "Make a configuration, the files for production, the man page or shell completions",
	Details: setupDetails + "\n\n" + productionDetails + "\n\nThe flags are for this form only.\n\n" + schemaDetails + "\n\n" + shellDetails +
		"\n\n" + programDetails,
}

const setupDetails = `Choose a set-up, and save its file, as in: ringmain generate config durable > config.yaml

  sidecar        One for each application: a cache that reroutes, with Redlock and safe counters.
  cache          Forgets rather than fails: the other servers take over from one that is down.
  durable        Replicas, failover and moves, for data such as sessions and queues.
  pass-through   A hosted server, Sentinel or a Redis Cluster, whose owner keeps control.
  full           All settings, with their defaults and explanations. This is the default.`

const productionDetails = `For a durable pool without a single point of failure, name three or more machines:

  ringmain generate production db1 db2 db3 --spread cache: --maxmemory 4gb

This creates a folder for each, with Ringmain's file, the servers' settings, systemd units, a daily
backup, new secrets and a script that installs them. It overwrites nothing, and says what to do next.
docs/machines.md has the whole way, and docs/move-in.md that from a running Redis.

Later, --update changes these files, as docs/machines.md#change-a-running-set-up shows:

  ringmain generate production --update production --maxmemory 8gb
  ringmain generate production --update production --locks 'lock:*' --counters 'serial:*'

If the folder is lost, get it back from the machines:

` + recoverExample

const recoverExample = `  for host in db1 db2 db3; do ssh $host sudo ringmain install --export; done |
    ringmain generate production --recover`

const schemaDetails = `With the schema, editors complete and check config.yaml. Save it as ringmain.schema.json, and
begin config.yaml with this line:

  # yaml-language-server: $schema=ringmain.schema.json`

const shellDetails = `Packages install the man page and the completions. To try the completions in bash:

  eval "$(ringmain generate bash)"`

// generateForms returns the forms of ringmain generate. All flags are for production.
func generateForms(flags *Flags) map[string]form {
	var all []string
	flags.VisitAll(func(f *flag.Flag) { all = append(all, f.Name) })
	help := func(arguments, summary, details string) Command {
		return Command{Name: generateCommand.Name, Arguments: arguments, Summary: summary, Details: details}
	}
	shells := form{help("man|bash|zsh|fish", "Print the man page or shell completions", shellDetails), all}
	return map[string]form{
		"production": {help: help("production [HOST...] [FLAGS]", "Make the files for a pool on several machines", productionDetails)},
		"config":     {help("config [sidecar|cache|durable|pass-through|full]", "Print a configuration to start from", setupDetails), all},
		"schema":     {help("schema", "Print the JSON Schema of the configuration", schemaDetails), all},
		"program":    {help("program FILE", "Copy this program", programDetails), all},
		"man":        shells, "bash": shells, "zsh": shells, "fish": shells,
	}
}

// Generate returns the command that makes a configuration, the files for production, the schema, the man page and the shell completions. list
// returns all commands of the program.
func Generate(list func() []Command) Command {
	return generateCommand.withRun(func(_ context.Context, args []string, stdout, stderr io.Writer) int {
		flags := NewFlags(generateCommand, stdout, stderr)
		production := addProductionFlags(flags)
		flags.forms = generateForms(flags)
		rest, code, done := flags.Parse(args)
		if done {
			return code
		}
		if len(rest) == 0 {
			return flags.UsageError("missing argument config, production, schema, man, bash, zsh or fish")
		}
		if rest[0] == "production" {
			return production.generate(rest[1:])
		}
		if flags.NFlag() > 0 {
			return flags.UsageError("only ringmain generate production has flags")
		}
		if rest[0] == "config" {
			return printSetup(flags, rest[1:])
		}
		if rest[0] == "program" {
			return copyProgram(flags, rest[1:])
		}
		if len(rest) > 1 {
			return flags.UsageError("unexpected argument %q", rest[1])
		}
		format, ok := map[string]func([]described) string{
			"schema": func([]described) string { return config.Schema },
			"man":    manPage, "bash": bashCompletions, "zsh": zshCompletions, "fish": fishCompletions,
		}[rest[0]]
		if !ok {
			return flags.UsageError("unknown format %q: use config, production, schema, man, bash, zsh or fish", rest[0])
		}
		var commands []described
		for _, c := range list() {
			commands = append(commands, inspect(c))
		}
		if _, err := io.WriteString(stdout, format(commands)); err != nil {
			return flags.Fail(err)
		}
		return ExitOK
	})
}

// printSetup runs `ringmain generate config`. args are the arguments after these words.
func printSetup(flags *Flags, args []string) int {
	if len(args) > 1 {
		return flags.UsageError("unexpected argument %q", args[1])
	}
	name := "full"
	if len(args) == 1 {
		name = args[0]
	}
	text, ok := config.Setup(name)
	if !ok {
		return flags.UsageError("unknown set-up %q: use sidecar, cache, durable, pass-through or full", name)
	}
	if _, err := io.WriteString(flags.stdout, text); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// described is a command with its flags.
type described struct {
	Command
	flags []describedFlag
	// words are the fixed words that the command accepts as arguments. For example, `ringmain probe` accepts "live" and
	// "ready".
	words []string
	// files is set if the command accepts the name of a file as an argument.
	files bool
}

type describedFlag struct {
	name     string // without dashes
	argument string // the name of the flag's value in help texts, such as FILE, or "" if the flag has no value
	text     string // the help text of the flag
	initial  string // the default value, or "" if help texts should not mention it
}

// takesFile reports whether the value of the flag is the name of a file.
func (f describedFlag) takesFile() bool { return f.argument == "FILE" }

// flagReceiver can be passed to a command as its standard output. If the command is called with --help, it then stores its
// flags in the flagReceiver instead of printing help.
type flagReceiver struct{ flags []describedFlag }

func (*flagReceiver) Write(p []byte) (int, error) { return len(p), nil }

var (
	flagInUsage = regexp.MustCompile(`--[a-z-]+( [A-Z:]+)?`)
	fixedWord   = regexp.MustCompile(`\b[a-z]+(-[a-z]+)*\b`)
)

// inspect returns the command c together with its flags. The flags are only defined in c.Run, so inspect calls c.Run
// with --help.
func inspect(c Command) described {
	var help flagReceiver
	c.Run(context.Background(), []string{"--help"}, &help, io.Discard)
	positional := flagInUsage.ReplaceAllString(c.Arguments, "")
	d := described{Command: c, words: fixedWord.FindAllString(positional, -1), files: strings.Contains(positional, "FILE")}
	d.flags = help.flags
	return d
}

func describeFlag(f *flag.Flag) describedFlag {
	d := describedFlag{name: f.Name, initial: f.DefValue}
	d.argument, d.text = flag.UnquoteUsage(f)
	if d.initial == "false" || d.initial == "0s" {
		d.initial = ""
	}
	return d
}

// usage returns the syntax of the flag on the command line, such as "--config FILE".
func (f describedFlag) usage() string { return strings.TrimRight("--"+f.name+" "+f.argument, " ") }

// explanation returns the text that explains the flag, with its default value.
func (f describedFlag) explanation() string {
	if f.initial == "" {
		return f.text
	}
	return fmt.Sprintf("%s (default %s)", f.text, f.initial)
}

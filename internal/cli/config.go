package cli

import (
	"context"
	"fmt"
	"io"

	"ringmain/internal/config"
)

var configCommand = Command{
	Name: "config", Arguments: "[--node URL]… [--listen ADDRESS] [--admin HOST:PORT] [--allow-open] [--data FOLDER]",
	Summary: "Print the configuration file that is equivalent to flags and variables",
	Details: `Keys stay on their servers when you switch to this file. It names environment variables instead of
passwords. The command asks the nodes whether they are a Redis Cluster.`,
}

// printConfig runs `ringmain config`.
func printConfig(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(configCommand, stdout, stderr)
	source := flags.Config()
	flags.show(proxyFlags...)
	flags.hide("config")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 0:
		return flags.Unexpected(rest[0])
	case source.isInstalled:
		return flags.UsageError("the configuration already is a file, %s: to print another one, give --node or RINGMAIN_NODES", source)
	case !source.hasInline:
		return flags.UsageError("missing flag --node, or variable RINGMAIN_NODES")
	}
	cfg, err := source.read(ctx, false)
	if err != nil {
		return flags.invalid(source.String(), err)
	}
	if _, err := io.WriteString(stdout, config.InlineText(cfg)); err != nil {
		return flags.Fail(err)
	}
	if source.kind.Load() == unknown && len(source.inline.Nodes) > 0 {
		fmt.Fprintln(stderr, "warning: no node has answered: if they belong to a Redis Cluster, run the command again when one does")
	}
	return ExitOK
}

package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"ringmain/internal/config"
)

// groups has the names of the commands, in the order of the usage text.
var groups = []struct{ title, names string }{
	{"Every day", "status top servers reload"},
	{"Start", "serve demo check generate install config import"},
	{"Change servers", "plan move failover drain undrain"},
	{"Save and repair data", "backup restore dismiss rebuild adopt rehome clean"},
	{"Look things up", "explain version"},
	{"Set up locks and Kubernetes", "quorum probe scale attend keep"},
}

// placeOf returns the title of a command's group, and its rank in the usage text.
func placeOf(c Command) (title string, rank int) {
	for _, g := range groups {
		for name := range strings.FieldsSeq(g.names) {
			if name == c.Name {
				return g.title, rank
			}
			rank++
		}
	}
	return "Other", rank
}

// Sorted returns the commands in the order of the usage text.
func Sorted(commands []Command) []Command {
	return slices.SortedStableFunc(slices.Values(commands), func(a, b Command) int {
		_, first := placeOf(a)
		_, second := placeOf(b)
		return first - second
	})
}

// PrintUsage prints the help of the program. commands must be Sorted.
func PrintUsage(w io.Writer, commands []Command) {
	fmt.Fprintln(w, "usage: ringmain [COMMAND] [ARGUMENTS]")
	previous := ""
	for _, c := range commands {
		if title, _ := placeOf(c); title != previous {
			fmt.Fprintf(w, "\n%s:\n", title)
			previous = title
		}
		fmt.Fprintf(w, "  ringmain %-9s %s\n", c.Name, c.Summary)
	}
	fmt.Fprint(w, "\n`ringmain COMMAND --help` explains a command and its arguments.\n")
}

// guesses has advice for words that are no commands, but that other programs have.
var guesses = []struct{ words, advice string }{
	{"add add-node add-server join grow expand",
		"To add a server, add it to `nodes` in the file and run `ringmain reload`. " +
			"In a fleet, `ringmain servers add NAME ADDRESS` does it, too."},
	{"remove rm del delete del-node remove-node remove-server shrink",
		"To remove a server, take it out of `nodes` in the file and run `ringmain reload`. " +
			"In a fleet, `ringmain servers remove NAME` does it, too."},
	{"replace", "To replace a server, change its `address` in the file and run `ringmain reload`. " +
		"In a fleet, `ringmain servers move NAME ADDRESS` does it, too."},
	{"rebalance reshard balance migrate weight",
		"Keys of a managed pool move by themselves when its servers or their weights change: see `ringmain servers --help`. " +
			"`ringmain move` shows the progress."},
	{"dump snapshot save bgsave export", "To make a backup, run `ringmain backup DIR`."},
	{"recover load", "To restore a backup or a dump.rdb, run `ringmain restore`."},
	{"validate verify test lint configtest check-config", "To check a configuration, run `ringmain check`. " +
		"With --servers, it also tries the servers."},
	{"health info doctor state show ping members cluster", "To see whether all is well, run `ringmain status`."},
	{"list ls nodes node server pools pool replicas", "`ringmain status` lists all pools and servers, " +
		"and `ringmain servers` changes those of a pool."},
	{"stats monitor watch metrics", "To watch the load, run `ringmain top`."},
	{"dashboard ui web", "The dashboard is at admin.address, by default http://127.0.0.1:9380/. `ringmain status` prints its verdict."},
	{"start run up proxy", "To run the proxy, run `ringmain serve`."},
	{"stop shutdown down quit", "To stop Ringmain, send it SIGTERM: it first answers the commands that it has received."},
	{"restart upgrade", "To restart or upgrade Ringmain without refusing clients, send it SIGUSR2. " +
		"For a changed file, `ringmain reload` is enough."},
	{"apply", "To use a changed file, run `ringmain reload`. `ringmain plan` shows what that would change."},
	{"diff preview dry-run", "To see what a reload would change, run `ringmain plan`."},
	{"init new setup create", "To get a configuration file, see `ringmain generate --help`."},
	{"promote switchover", "To make a replica the primary, run `ringmain failover NODE`."},
	{"resync reinit reseed", "To replace a replica's data by a copy of its primary's, run `ringmain rebuild NODE ADDRESS`."},
	{"maintenance cordon disable", "To take a server out of use, run `ringmain drain NODE`."},
	{"uncordon enable", "To put a drained server back into use, run `ringmain undrain NODE`."},
	{"where locate key keyslot", "To see which server has a key, run `ringmain explain KEY`."},
	{"completion completions man", "For shell completions or the man page, see `ringmain generate --help`."},
}

// PrintUnknown prints the error for a word that is not among the commands, with the command that the user probably wants.
func PrintUnknown(w io.Writer, word string, commands []Command) {
	hint := FileHint(word)
	fmt.Fprintf(w, "ringmain: unknown command %q%s\n", config.HideLogins(word), hint)
	if advice := guess(word, commands); advice != "" && hint == "" {
		fmt.Fprintf(w, "%s\n`ringmain --help` lists the commands.\n", advice)
		return
	}
	var names []string
	for _, c := range commands {
		names = append(names, c.Name)
	}
	fmt.Fprintf(w, "commands: %s\n`ringmain --help` explains them.\n", strings.Join(names, ", "))
}

// guess returns advice for a word that is no command, or "".
func guess(word string, commands []Command) string {
	for _, g := range guesses {
		if slices.Contains(strings.Fields(g.words), strings.ToLower(word)) {
			return g.advice
		}
	}
	var similar []string
	for _, c := range commands {
		if config.Misspells(word, c.Name) || len(word) >= 3 && strings.HasPrefix(c.Name, word) {
			similar = append(similar, "`ringmain "+c.Name+"`")
		}
	}
	if len(similar) == 0 {
		return ""
	}
	return "Did you mean " + strings.Join(similar, " or ") + "?"
}

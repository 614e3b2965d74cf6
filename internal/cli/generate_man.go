package cli

import (
	"fmt"
	"strings"
)

// manPage returns the man page in the language of troff, with the macros of man(7). The page has no date, so that all
// builds of the same sources are identical.
func manPage(commands []described) string {
	var b strings.Builder
	b.WriteString(`.TH RINGMAIN 1 "" Ringmain "User Commands"
.SH NAME
ringmain \- proxy between Redis clients and several Redis servers
.SH SYNOPSIS
.B ringmain
[COMMAND] [ARGUMENTS]
.SH DESCRIPTION
Ringmain looks like a single Redis to its clients, and spreads their keys over several Redis servers.
Without a command, it runs the proxy.
.SH COMMANDS
`)
	for _, c := range commands {
		fmt.Fprintf(&b, ".SS %s\n%s.\n", troff(c.Usage()), troff(c.Summary))
		for paragraph := range strings.SplitSeq(c.Details, "\n\n") {
			writeParagraph(&b, paragraph)
		}
		for _, f := range c.flags {
			fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", troff(f.usage()), troff(f.explanation()))
		}
	}
	fmt.Fprintf(&b, `.SH EXIT STATUS
%d if the command succeeded, %d if it failed, %d if the command line is invalid.
The command status exits with %d for a warning, and with %d if commands fail.
.SH ENVIRONMENT
RINGMAIN_NODES, RINGMAIN_LISTEN, RINGMAIN_ADMIN, RINGMAIN_ALLOW_OPEN, RINGMAIN_DATA, RINGMAIN_MEMBERS and RINGMAIN_MEMBER
stand for the flags that replace a file.
With them, clients must log in if RINGMAIN_CLIENT_PASSWORD is set.
RINGMAIN_ACCEPT and RINGMAIN_MAY_FORGET add to the settings accept and may_forget, also beside a file.
The Helm chart sets RINGMAIN_HELM_RELEASE, POD_NAMESPACE and POD_NAME, so that advice names commands of kubectl and helm.
.SH FILES
.TP
.I config.yaml
The configuration, in the working directory. If there is none, all commands but serve use that of the service,
.IR /etc/ringmain/config.yaml ,
or the file that RINGMAIN_INSTALLED_CONFIG names in its place.
.B ringmain generate config full
prints a file that explains all settings.
`, ExitOK, ExitError, ExitUsage, ExitWarning, ExitCritical)
	return b.String()
}

// writeParagraph writes a paragraph of a help text. If some lines are indented, the paragraph is a list or an example.
// writeParagraph then keeps the line breaks.
func writeParagraph(b *strings.Builder, text string) {
	switch {
	case text == "":
	case strings.HasPrefix(text, " ") || strings.Contains(text, "\n "):
		fmt.Fprintf(b, ".PP\n.nf\n%s\n.fi\n", troff(text))
	default:
		fmt.Fprintf(b, ".PP\n%s\n", troff(text))
	}
}

// troff escapes text for the program troff, which would otherwise treat some characters as instructions, such as a dot
// at the beginning of a line.
func troff(text string) string {
	var b strings.Builder
	for i, r := range text {
		if (r == '.' || r == '\'') && (i == 0 || text[i-1] == '\n') {
			b.WriteString(`\&`)
		}
		switch {
		case r == '\\':
			b.WriteString(`\e`)
		case r == '-':
			b.WriteString(`\-`)
		case r > '~':
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

package admin

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/advice"
)

// runbook returns the sentence that refers to a section of the manual's runbooks.
func runbook(section string) string { return fmt.Sprintf("See %q in docs/runbooks.md.", section) }

// serverCommand matches the commands that advice gives for a server, rather than for the shell.
var serverCommand = regexp.MustCompile("`(CONFIG SET|SLOWLOG GET|SCRIPT KILL)|run BGREWRITEAOF")

// nameServerCLI says how to send such commands on a generated machine, where a plain redis-cli lacks the password and TLS.
func nameServerCLI(list []finding) {
	for i := range list {
		if !serverCommand.MatchString(list[i].Action) {
			continue
		}
		if _, err := exec.LookPath(advice.ServerCLI); err == nil {
			list[i].Action += " To send a server a command, run `sudo " + advice.ServerCLI + " -h HOST -p PORT COMMAND`."
		}
	}
}

// serverName returns a server's name, with its address if that differs.
func serverName(s api.ServerState) string {
	if s.Node == s.Address {
		return s.Node
	}
	return s.Node + " (" + cmp.Or(s.Address, "no address") + ")"
}

// nodeArgument names a node on the command line.
func (d *poolFindings) nodeArgument(s api.ServerState) string { return d.Name + "/" + s.Node }

// command returns a command of the program that changes the pool, in backticks. Followers cannot execute it.
func (d *poolFindings) command(format string, args ...any) string {
	text := "`ringmain " + fmt.Sprintf(format, args...) + "`"
	if d.follows() {
		text += " on a member"
	}
	return text
}

// onMember returns a sentence to append to advice that names a command, or "".
func (d *poolFindings) onMember() string {
	if d.follows() {
		return " Run the command on a member."
	}
	return ""
}

// follows reports whether this proxy is in the pool's fleet, but no member.
func (d *poolFindings) follows() bool { return d.View != nil && d.Fleet == nil }

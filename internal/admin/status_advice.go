package admin

import (
	"cmp"
	"fmt"

	"ringmain/internal/admin/api"
)

// runbook returns the sentence that refers to a section of the manual's runbooks.
func runbook(section string) string { return fmt.Sprintf("See %q in docs/runbooks.md.", section) }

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

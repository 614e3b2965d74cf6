package findings

import (
	"cmp"
	"fmt"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
)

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
	text := d.site.MemberCommand(fmt.Sprintf(format, args...))
	if d.needsMember() {
		text += " on a member"
	}
	return text
}

// onMember returns a sentence to append to advice that names a command, or nothing.
func (d *poolFindings) onMember() action {
	if d.needsMember() {
		return say("Run the command on a member.")
	}
	return action{}
}

// needsMember reports whether this proxy only follows the pool's fleet, and commands do not lead to a member by themselves.
func (d *poolFindings) needsMember() bool {
	return d.isFollower() && !d.site.InChart()
}

// about returns the subject for advice on the server of a node at an address.
func (d *poolFindings) about(node, address string) advice.Subject {
	return advice.Subject{Pool: d.Name, Node: node, Address: address, Site: d.site}
}

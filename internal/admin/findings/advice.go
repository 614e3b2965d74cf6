package findings

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
)

// runbook returns the sentence that refers to a section of the manual's runbooks.
func runbook(section string) string { return fmt.Sprintf("See %q in docs/runbooks.md.", section) }

// serverCommand matches the commands that advice gives for a server, rather than for the shell.
var serverCommand = regexp.MustCompile("`(CONFIG SET|SLOWLOG GET|SCRIPT KILL)|run BGREWRITEAOF")

// NameServerCLI says how to send such commands on a generated machine, where a plain redis-cli lacks the password and TLS.
func NameServerCLI(list []Finding) {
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
	text := d.site.MemberCommand(fmt.Sprintf(format, args...))
	if d.needsMember() {
		text += " on a member"
	}
	return text
}

// onMember returns a sentence to append to advice that names a command, or "".
func (d *poolFindings) onMember() string {
	if d.needsMember() {
		return " Run the command on a member."
	}
	return ""
}

// needsMember reports whether this proxy only follows the pool's fleet, and commands do not lead to a member by themselves.
func (d *poolFindings) needsMember() bool {
	return d.View != nil && d.Fleet == nil && !d.site.InChart()
}

// runbook is proxySteps.runbook, with a section of its own for the chart's servers.
func (d *poolFindings) runbook(section string) string {
	if _, inPods := d.servers.(chartServers); inPods && section == "A server is down" {
		section = serverPodRunbook
	}
	return d.proxies.runbook(section)
}

// about returns the subject for advice on the server of a node at an address.
func (d *poolFindings) about(node, address string) advice.Subject {
	return advice.Subject{Pool: d.Name, Node: node, Address: address, Site: d.site}
}

// reword returns the text that the pool has given for a condition, for the subject's site: pools share their texts, and so word them
// for a machine. A text that does not come from words stays as it is, because it may say more, or be more cautious.
func reword(words func(advice.Subject, state.Condition) string, about advice.Subject, given string, c state.Condition) string {
	if given != words(advice.Subject{Pool: about.Pool, Node: about.Node}, c) {
		return given
	}
	return words(about, c)
}

package findings

import "ringmain/internal/state/advice"

// stepNote says how to take a step on the platforms where that is not obvious.
type stepNote struct {
	// An action gets the note if it has step, and lacks unless.
	step, unless advice.Steps
	// name is for docs/reference/findings.md.
	name string
	// onGenerated is the note for a generated machine, where a plain redis-cli lacks the password and TLS, or "".
	onGenerated string
	// inChart returns the note for a Pod of the chart, or is nil. forServers limits it to pools whose servers the chart runs.
	inChart    func(advice.Site) string
	forServers bool
}

// stepNotes is in the order in which the notes follow an action.
var stepNotes = []stepNote{
	{step: advice.RunCommand, name: "Run a command",
		inChart: func(s advice.Site) string { return "Run `ringmain COMMAND` as " + s.MemberCommand("COMMAND") + "." }},
	{step: advice.RestartProxies, name: "Restart Ringmain",
		inChart: func(s advice.Site) string {
			return s.Kubectl("rollout restart statefulset/"+s.Name()) + " restarts the members."
		}},
	{step: advice.EditNodes, name: "Edit the nodes",
		inChart: func(advice.Site) string {
			return "The chart writes the nodes from `servers.count` or `existingServers.urls`, and proxies get them about a minute after `helm upgrade`."
		}},
	{step: advice.ReadLog, unless: advice.ShowsLogCommand, name: "Read a log",
		inChart: func(s advice.Site) string { return s.Kubectl("logs POD") + " shows the log of a Pod." }},
	{step: advice.SendCommand, unless: advice.ShowsSendCommand, name: "Send a server a command", forServers: true,
		inChart: func(s advice.Site) string {
			return "To send a server a command, run " + s.Send("POD", "COMMAND") + ", where POD is the first part of its address."
		}},
	{step: advice.UseServerCLI, name: "Send a server a command",
		onGenerated: "To send a server a command, run `sudo " + advice.ServerCLI + " -h HOST -p PORT COMMAND`."},
	{step: advice.ConfigureServer, name: "Configure a server", forServers: true,
		inChart: func(advice.Site) string {
			return "Change the servers with `helm upgrade` (`servers.args`, `servers.maxmemory`, `servers.replicaBuffer`, `servers.image`), " +
				"because a new Pod forgets anything else."
		}},
}

// textAt returns the note for the platform of a reading, or "". runsServers is the result of chartRunsServers.
func (n stepNote) textAt(r *Reading, runsServers bool) string {
	switch {
	case n.inChart != nil && r.Site.InChart() && (runsServers || !n.forServers):
		return n.inChart(r.Site)
	case r.HasServerCLI:
		return n.onGenerated
	}
	return ""
}

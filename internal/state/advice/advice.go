// Package advice turns a state.Condition into the sentence and the command that operators see, in the log, in ringmain status, on the
// dashboard and in alerts. Its results are only ever shown: nothing may decide by them.
package advice

import "ringmain/internal/state"

// Subject names what a condition is about, for the commands in the advice.
type Subject struct {
	Pool, Node string
	// Address is that of the server, if known. Site is where the reader's proxy runs: leave it zero in clauses that other proxies get.
	Address string
	Site    Site
}

// command returns a command of the program that changes the pool. Only the long form for the chart is in backticks.
func (s Subject) command(args string) string {
	if s.Site.InChart() {
		return s.Site.MemberCommand(args)
	}
	return "ringmain " + args
}

// pod returns the server's Pod, or "" if the chart does not run it.
func (s Subject) pod() string { return s.Site.ServerPod(s.Address) }

// Clause returns what holds for a server or a node, such as "does not answer". It can end with advice, and is "" for no condition.
func Clause(about Subject, c state.Condition) string {
	if c.Text != "" {
		return c.Text
	}
	switch c.Code {
	case "":
		return ""
	case state.NoAnswer:
		return "does not answer"
	case state.RefusesCommand:
		return "refuses a command (" + c.Detail + ")"
	case state.Restarted:
		return "has been restarted"
	}
	groups := []func(Subject, state.Condition) string{
		ofHealth, ofFleet, ofUse, ofData, ofDoubt, ofPool, ofMove, ofPrimary, ofElection, ofDrop, ofFirstFile, ofRewrite, ofAttachment, ofUnfit,
	}
	for _, clause := range groups {
		if text := clause(about, c); text != "" {
			return text
		}
	}
	return "has the condition " + string(c.Code) + ", which this release does not know"
}

// withProgress adds the Progress of a condition to a clause, if it has any.
func withProgress(clause string, c state.Condition) string {
	if c.Progress == "" {
		return clause
	}
	return clause + " (" + c.Progress + ")"
}

package findings

import (
	"regexp"
	"strings"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Some advice is stored or sent as text without a code: a goal's Trouble, a move's Note, a condition's Detail, and clauses that no code
// yields. Only this file searches text for steps. It must not grow: give new advice a state.Code, a Kind or advice.Asks.

// uncodedSteps has the words by which such a text asks for each step.
var uncodedSteps = map[advice.Steps]*regexp.Regexp{
	advice.RunCommand:       regexp.MustCompile("(^|[ `(])[Rr]ingmain (adopt|check|clean|drain|failover|move|plan|rebuild|rehome|reload|servers|status|top|undrain)\\b"),
	advice.RestartProxies:   regexp.MustCompile(`[Rr]estart (Ringmain|this member)|this member[^.]*, and restart it`),
	advice.EditNodes:        regexp.MustCompile(`their files, then|files of all members|(configured|present) (nodes|servers)|nodes in this file|[Cc]orrect (the|its) address|[Ll]ist all servers`),
	advice.ReadLog:          regexp.MustCompile(`\b(its|[Tt]he|their|primary's|Ringmain's) logs?\b`),
	advice.SendCommand:      regexp.MustCompile(`SLOWLOG GET|SCRIPT KILL|BGSAVE|BGREWRITEAOF|FLUSHALL|REPLICAOF NO ONE|delete the key`),
	advice.ConfigureServer:  regexp.MustCompile(`maxclients|client-output-buffer-limit|\bmaxmemory[ ,:-]|\bset it\b|as there|replicaof|upgrade it|that version|one product|with databases`),
	advice.UseServerCLI:     regexp.MustCompile("`(CONFIG SET|SLOWLOG GET|SCRIPT KILL)|run BGREWRITEAOF"),
	advice.ShowsLogCommand:  regexp.MustCompile(` logs `),
	advice.ShowsSendCommand: regexp.MustCompile(`redis-cli`),
	advice.NamesNodes:       regexp.MustCompile(`\b(in|same|the) nodes(,| in)`),
	advice.NamesDatabases:   regexp.MustCompile(`\bdatabases in\b`),
	advice.NamesFile: regexp.MustCompile(`\b(this|same|earlier|present|password|members') files?\b|\bEdit (its|the|their) files?\b|\bfiles of all\b|` +
		`\b(with|in|to) the file\b|\bwith their file\b`),
}

// uncoded returns a text without a code as an action.
func uncoded(text string) action {
	a := say(text)
	for step, words := range uncodedSteps {
		if words.MatchString(text) {
			a.steps |= step
		}
	}
	return a
}

// withDetail adds the steps in a condition's Detail, if the action quotes that.
func (a action) withDetail(c state.Condition) action {
	if c.Detail == "" || !strings.Contains(a.text, c.Detail) {
		return a
	}
	return a.with(uncoded(c.Detail).steps)
}

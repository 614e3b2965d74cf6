package integration

import "strings"

// submit runs a command that changes something, and returns when Ringmain has accepted it. The caller waits for the effect. The
// command is only repeated if the reply asks for this, or says that its outcome is unknown. Any other error ends the test.
func (o *operator) submit(args ...string) {
	o.t.Helper()
	command, uncertain := "ringmain "+strings.Join(args, " "), false
	eventuallyWithin(o.t, 4*testTimeout, command+" is accepted", func() bool {
		out, err := o.runWithin(4*testTimeout, args...)
		says := func(text string) bool { return strings.Contains(strings.ToLower(out), text) }
		switch {
		case err == nil, says("ringmain keeps trying"), says("as soon as it works"), says("ringmain continues"), uncertain && says("already"):
			return true
		case says("may be executed or not"), says("whether the request was executed"):
			uncertain = true
		case !says("try again") && !says("send it again"):
			o.t.Fatalf("%s: %v\n%s", command, err, out)
		}
		o.t.Logf("%s: %s", command, out)
		return false
	})
}

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
)

var statusCommand = Command{
	Name: "status", Arguments: "[--wait DURATION [--extend]] [--prefixes] [--json] [--config FILE]",
	Summary: "Say whether all is well, and if not, what to do",
	Details: `Prints the verdict of the dashboard, with the most urgent finding first. The pools follow, with their
servers and the members of their fleet, and then the quorums. The exit status is:

  0  all is well, or there are only notices, such as a move
  1  Ringmain does not answer
  3  warning: clients are served, but somebody should look
  4  critical: commands fail, or a certificate is about to end

With --wait, it first waits until all servers are up, all replicas are in sync, each full copy
is on disk, and no commands fail. On a member of a fleet, it also waits for the other members and
a coordinator. A quorum's servers must all vote, and have the locks that clients hold. It then exits
with 0, even if there are other warnings, or with 1 if the time is up.
Use this after a start, and before you stop the next machine.

In a fleet's cache, --wait also waits for a change of the list that all live members have. If the
time is up and only that change is left, it prints the status, and exits with 0.

The command finds the running Ringmain at admin.address in the configuration, or at the default
address if there is none. It needs no token.

If the node with the keys that are not spread is full, the advice names their largest prefixes.
The patterns that it suggests for locks and rate limits have prefixes of keys, too.
Where clients must log in, only those who may reload see them. --prefixes sends the token for that.`,
}

// statusTimeout is how long ringmain status waits for the reply. Scripts that watch Ringmain must not hang with it.
const statusTimeout = 30 * time.Second

// verdict is the part of /api/status that ringmain status prints.
type verdict struct {
	Level    string          `json:"level"`
	Findings []finding       `json:"findings"`
	Pools    []api.PoolState `json:"pools"`
	Quorums  []quorumState   `json:"quorums"`
}

type finding struct {
	Level     string        `json:"level"`
	Kind      findings.Kind `json:"kind"`
	Pool      string        `json:"pool,omitempty"`
	Quorum    string        `json:"quorum,omitempty"`
	Nodes     []string      `json:"nodes,omitempty"`
	Addresses []string      `json:"addresses,omitempty"`
	Text      string        `json:"text"`
	Action    string        `json:"action,omitempty"`
	Runbook   string        `json:"runbook,omitempty"`
	// PrefixesHidden is set if Action lacks prefixes of keys, because the request was not privileged.
	PrefixesHidden bool `json:"prefixes_hidden,omitempty"`
}

type quorumState struct {
	Name     string `json:"name"`
	Majority int    `json:"majority"`
	Voting   int    `json:"voting"`
	Servers  []struct {
		Node   string `json:"node"`
		State  string `json:"state"`
		Reason string `json:"reason,omitempty"`
	} `json:"servers"`
}

// runStatus runs `ringmain status`.
func runStatus(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(statusCommand, stdout, stderr)
	file := flags.Config()
	asJSON := flags.Bool("json", false, "print JSON")
	prefixes := flags.Bool("prefixes", false, "send the token if the advice needs it to name prefixes of keys")
	patience := flags.Duration("wait", 0, "wait up to `DURATION`, such as 5m, for all servers and replicas")
	extends := flags.Bool("extend", false, "with --wait: start the time anew whenever a load, a copy or a save makes progress")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 0:
		return flags.Unexpected(rest[0])
	case *patience < 0:
		return flags.UsageError("--wait must not be negative")
	case *extends && *patience == 0:
		return flags.UsageError("--extend needs --wait, as in --wait 5m --extend")
	}
	o, err := operatorOf(flags, file, *prefixes)
	if err != nil {
		return flags.Fail(err)
	}
	var v verdict
	if *patience > 0 {
		v, err = o.awaitComplete(ctx, *patience, *extends)
	} else {
		v, err = o.currentVerdict(ctx)
	}
	if err == nil {
		if denied := o.addPrefixes(ctx, &v); *prefixes {
			err = denied
		}
	}
	if err != nil {
		return flags.Fail(err)
	}
	if *asJSON {
		err = json.NewEncoder(stdout).Encode(v)
	} else {
		_, err = io.WriteString(stdout, v.describe())
	}
	if err != nil {
		return flags.Fail(err)
	}
	switch {
	case *patience > 0, v.Level == "ok", v.Level == "notice":
		return ExitOK
	case v.Level == "warning":
		return ExitWarning
	}
	return ExitCritical
}

// verdict asks the running Ringmain for its status, which can be half a second old. It is for polling.
func (o *operator) verdict(ctx context.Context) (verdict, error) {
	return o.verdictAt(ctx, "/api/status")
}

// currentVerdict is verdict for a single look, which must show what has just happened.
func (o *operator) currentVerdict(ctx context.Context) (verdict, error) {
	return o.verdictAt(ctx, "/api/status?cached=false")
}

// freshVerdict is verdict before a server may stop. The proxy first looks at the servers' files.
func (o *operator) freshVerdict(ctx context.Context) (verdict, error) {
	return o.verdictAt(ctx, "/api/status?fresh=true")
}

func (o *operator) verdictAt(ctx context.Context, path string) (v verdict, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	err = o.ask(ctx, http.MethodGet, path, &v)
	if err == nil && len(v.Findings) == 0 {
		return v, fmt.Errorf("%s: the program at this address is not Ringmain: check admin.address", o.address)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("%s: no response within %v: see Ringmain's log", o.address, statusTimeout)
	}
	return v, err
}

// addPrefixes asks again as an operator if v hides prefixes of keys. It sends the token only if o has one: status is often run in a loop,
// and would hand it to any program that takes the address.
func (o *operator) addPrefixes(ctx context.Context, v *verdict) error {
	hidesPrefixes := func(f finding) bool { return f.PrefixesHidden }
	if !slices.ContainsFunc(v.Findings, hidesPrefixes) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	via, err := o.privileged(ctx, o.token)
	if err != nil {
		return err
	}
	var whole verdict
	switch err := o.send(ctx, via, http.MethodGet, "/api/status", &whole); {
	case err != nil:
		return err
	case len(whole.Findings) == 0, slices.ContainsFunc(whole.Findings, hidesPrefixes):
		return errors.New(o.aboutToken(http.StatusUnauthorized))
	}
	*v = whole
	return nil
}

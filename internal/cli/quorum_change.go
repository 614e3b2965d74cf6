package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/terms"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/quorums"
	"ringmain/internal/wording"
)

// changeTimeout is the maximum time that `quorum change` takes for all servers together.
const changeTimeout = 20 * time.Second

// readingTime is only a variable for tests.
var readingTime = voting.ReadingTime

// changeQuorum changes the settings of a quorum on its servers, from those in oldFile to those in cfg.
func changeQuorum(ctx context.Context, flags *Flags, name, oldFile string, cfg *config.Config, force bool) error {
	old, err := config.LoadWithoutSecrets(oldFile)
	if err != nil {
		return err
	}
	if err := changeable(name, old, cfg); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return changeServers(ctx, flags, name, old, cfg, force)
}

// changeable returns an error if the configurations differ in a setting that `quorum change` cannot change.
func changeable(name string, old, cfg *config.Config) error {
	before, after := old.Quorums[name], cfg.Quorums[name]
	switch {
	case before == nil || after == nil:
		return fmt.Errorf("quorum %q must be in both configurations", name)
	case before.Embedded > 0 || after.Embedded > 0:
		return fmt.Errorf("quorum %q: embedded servers use the configuration that they are started with", name)
	case len(before.Nodes) != len(after.Nodes):
		return fmt.Errorf("quorum %q has %s instead of %d: the addresses of servers can change, but not their number. That takes a restore into "+
			"a new quorum, while all proxies are stopped: see docs/quorums.md#go-from-three-servers-to-five",
			name, wording.Count(len(after.Nodes), "server"), len(before.Nodes))
	case before.Persistence != after.Persistence:
		return fmt.Errorf("quorum %q: persistence cannot be changed: empty the servers, and initialise the quorum again", name)
	}
	return nil
}

// quorumChange changes the settings that must be equal in all proxies of a quorum. Each server stores them.
type quorumChange struct {
	plan *voting.Plan
	name string
	cfg  *config.Config // the new configuration
	// pauses has the times for which the changed servers cast no vote on locks, unless they are 0.
	pauses []time.Duration
	agree  int // the number of servers that use the new configuration
	empty  int // the number of servers without an identity; Ringmain will initialise these servers
	others int // the number of servers that use neither configuration
	// changed is set once a server has got the new configuration.
	changed bool
}

// changeServers applies the new configuration to the servers one by one, and prints the result for each server. If the
// user must do something else afterwards, changeServers returns an error. It is not an error if a minority of the
// servers is empty and Ringmain will initialise them itself.
func changeServers(ctx context.Context, flags *Flags, name string, old, cfg *config.Config, force bool) error {
	change := voting.Change{From: old.Shared(name), To: cfg.Shared(name)}
	c := &quorumChange{name: name, cfg: cfg}
	var err error
	flags.waitFor(ctx, "the servers of quorum "+name, func(ctx context.Context) {
		c.plan, err = quorums.PlanChange(ctx, cfg, name, change, old.Quorums[name].Nodes, voting.ChangeOptions{Force: force})
	})
	if change.From.Equal(change.To) {
		if have, stored := c.plan.Outdated(); have != "" { // the proxies have got the new settings first
			return fmt.Errorf("quorum %q: nothing was changed: %s", name, outdatedFrom(have, stored))
		}
		return fmt.Errorf("quorum %q: the two configurations do not differ in settings that concern the servers: "+
			"give the new settings with --config, or with flags or variables such as --locks and RINGMAIN_LOCKS, and the former ones with --from", name)
	}
	if err := c.refusal(err); err != nil {
		return fmt.Errorf("quorum %q: nothing was changed: %w", name, err)
	}
	nodes := cfg.Quorums[name].Nodes
	for i, address := range nodes {
		var result string
		flags.waitFor(ctx, "the server at "+address, func(ctx context.Context) { result = c.changeServer(ctx, i) })
		fmt.Fprintf(flags.stdout, "%s: %s\n", address, result)
	}
	if err := c.nextStep(); err != nil {
		return err
	}
	if c.changed && change.AddsKeys() { // so that the next step of a script can use them
		flags.waitFor(ctx, "running proxies to read the new patterns", func(ctx context.Context) {
			select {
			case <-ctx.Done():
			case <-time.After(readingTime):
			}
		})
	}
	if len(c.pauses) > len(nodes)/2 {
		fmt.Fprintf(flags.stdout, "locks are granted again in %v; ", slices.Max(c.pauses).Round(time.Millisecond))
	}
	if change.OnlyLengthens() {
		fmt.Fprint(flags.stdout, "running proxies go on with their own max_ttl, but repair no server; ")
	}
	fmt.Fprintln(flags.stdout, "start or reload all proxies with the new configuration")
	return nil
}

// refusal returns why the change must not begin, or nil. harm is the error of its plan, which may only follow from a mistake in the files.
func (c *quorumChange) refusal(harm error) error {
	if err := c.plan.CheckOrder(); err != nil {
		return err
	}
	if have, stored := c.plan.Outdated(); harm != nil && have != "" {
		return errors.New(outdatedFrom(have, stored))
	}
	return harm
}

// outdatedFrom returns the advice for servers that have neither configuration. It gets the results of voting.Plan.Outdated.
func outdatedFrom(have string, stored terms.Terms) string {
	text := "--from must have the settings that are in use"
	if have != "" {
		text += ", but is outdated: the servers have " + have
	}
	if variables := variablesFor(stored); variables != "" {
		return text + ". Without a file, save them with this line, and try again:\n  " + variables + " ringmain config >old.yaml"
	}
	return text + ". Without a file, ringmain config prints them, with the former flags or variables"
}

// variablesFor returns the assignments for a shell that give a proxy exactly these terms, or "" if there are none.
func variablesFor(t terms.Terms) string {
	in, keys := config.Inline{Quorum: []string{"a:1", "b:1", "c:1"}}, map[terms.Kind][]string{} // the addresses are not in the terms
	for _, p := range t.Patterns {
		keys[p.Kind], in.MaxTTL = append(keys[p.Kind], p.Keys), max(in.MaxTTL, config.Duration(p.MaxTTL))
	}
	list := func(kind terms.Kind) string { return cmp.Or(printable(strings.Join(keys[kind], ",")), "none") }
	in.Locks, in.Counters = config.TypedPatterns(list(terms.Lock)), config.TypedPatterns(list(terms.Counter))
	if cfg, err := in.Load(); err != nil || cfg.Shared(config.InlineQuorum).Text != t.String() { // which also refuses quotation marks
		return ""
	}
	text := "RINGMAIN_LOCKS='" + list(terms.Lock) + "' RINGMAIN_COUNTERS='" + list(terms.Counter) + "'"
	if in.MaxTTL > 0 {
		text += fmt.Sprint(" RINGMAIN_MAX_TTL=", in.MaxTTL)
	}
	return text
}

// changeServer applies the new configuration to one server, and returns a text about the result.
func (c *quorumChange) changeServer(ctx context.Context, server int) string {
	changed, pause := false, time.Duration(0)
	client, err := quorums.Client(c.cfg, c.name, server)
	if err == nil {
		changed, pause, err = c.plan.Apply(quorums.AskThrough(ctx, client), server)
		_ = client.Close()
	}
	if pause > 0 {
		c.pauses = append(c.pauses, pause)
	}
	willBeSetUp := c.cfg.Repairs(c.name) || !c.cfg.Quorums[c.name].Persistent()
	if errors.Is(err, voting.ErrNoIdentity) && !errors.Is(err, voting.ErrUnfit) && willBeSetUp {
		c.empty++
		return "has no identity: if it is empty, Ringmain sets it up when it runs with the new configuration"
	}
	if errors.Is(err, voting.ErrOtherSettings) {
		c.others++
	}
	if err != nil {
		return err.Error()
	}
	c.agree++
	if changed {
		c.changed = true
		return "uses the new configuration"
	}
	return "uses the new configuration already"
}

// nextStep returns an error that tells the user what to do next, or nil if everything is done.
func (c *quorumChange) nextStep() error {
	name, servers, agree, empty := c.name, len(c.cfg.Quorums[c.name].Nodes), c.agree, c.empty
	majority := servers/2 + 1
	switch {
	case empty >= majority:
		return fmt.Errorf("quorum %q: %d of %s have no identity, which is a majority: if it was never initialised or has lost its data, run: ringmain quorum init %s",
			name, empty, wording.Count(servers, "server"), name)
	case c.others > 0:
		return fmt.Errorf("quorum %q: the new configuration is only on %d of %s: %s", name, agree, wording.Count(servers, "server"), outdatedFrom(c.plan.Outdated()))
	case agree < majority:
		return fmt.Errorf("quorum %q: the new configuration is only on %d of %s, which is not a majority: run this again", name, agree, wording.Count(servers, "server"))
	case agree+empty < servers:
		return fmt.Errorf("quorum %q: %d of %s use the new configuration: run this again for the others", name, agree, wording.Count(servers, "server"))
	}
	return nil
}

package cli

import (
	"fmt"
	"regexp"
	"strings"
	"text/tabwriter"

	"al.essio.dev/pkg/shellescape"

	"ringmain/internal/cli/production"
)

// describe says what the command has made in dir, and what to do next. added are the hosts of the command line.
func (p productionFlags) describe(s *production.Setup, dir string, added []string) string {
	var text strings.Builder
	if len(added) > 0 {
		text.WriteString("\n" + describeSetup(s))
	}
	if len(added) > 0 || p.Given("keep-backups") {
		text.WriteString(describeTimers(s))
	}
	if p.isNew() && *p.spread == "" {
		text.WriteString("\nAll keys will share node a, until you name the prefixes of independent keys with --spread: see docs/applications.md#keep-keys-together.\n")
	}
	if *p.cache != "" {
		text.WriteString("\nThe cache is the master \"cache\" for Sentinel clients, and port 6382 for .NET and others. Its servers have port 7000.\n")
	}
	text.WriteString(p.describeQuorum(s, added))
	if s.HasTLS() && (p.isNew() || *p.tls) {
		fmt.Fprintf(&text, "\nFor TLS, applications need %s/ca.crt.\n", printable(dir))
	}
	if progress := s.Progress; progress.Steps > 0 {
		fmt.Fprintf(&text, "\nThis is step %d of %d. Once it is applied:\n", progress.Step, progress.Steps)
		for _, sentence := range progress.Does {
			fmt.Fprintf(&text, "  %s\n", printable(sentence))
		}
	}
	for _, note := range s.Notes {
		fmt.Fprintf(&text, "\n%s\n", printable(note))
	}
	if *p.back {
		text.WriteString("\nThe files are as before the latest step. If that was applied, first take back what you have changed in applications.\n")
	}
	return text.String() + nextSteps(s, dir, added)
}

// describeQuorum says what the command means for locks and counters.
func (p productionFlags) describeQuorum(s *production.Setup, added []string) (text string) {
	if s.AddsQuorum() || s.HasQuorum() && len(added) > 0 {
		text = fmt.Sprintf("\nThe quorum's servers are on %s. All machines must reach their port 7201.\n", strings.Join(s.QuorumHosts(), ", "))
	}
	patterns := p.patterns()
	if patterns == nil {
		return text
	}
	if !s.AddsQuorum() {
		text += "\nThe earlier patterns stay, and their keys go on during the change.\n"
	}
	if len(patterns.Locks) > 0 {
		text += fmt.Sprintf("Locks: %s, with a TTL of up to %s. A replaced server needs as long to vote again.\n",
			printable(strings.Join(patterns.Locks, ", ")), production.MaxTTL)
	}
	if len(patterns.Locks) > 0 && !p.isNew() {
		text += "Running proxies first refuse these keys for " + production.MaxTTL + ", because the pool may have granted such locks.\n"
	}
	if len(patterns.Counters) > 0 {
		text += fmt.Sprintf("Counters: %s.\n", printable(strings.Join(patterns.Counters, ", ")))
	}
	if len(patterns.Counters) > 0 && !p.isNew() {
		text += "They begin at 0: values in the pool are not taken over, and apply.sh refuses if it finds such keys.\n"
	}
	if !s.NamesDatabases() {
		text += "These keys are refused outside database 0. For database 1, too, add databases: [0, 1] to each config.yaml.\n"
	}
	return text
}

// describeSetup says what runs where.
func describeSetup(s *production.Setup) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "MACHINE\tPROXY\tPRIMARY OF\tREPLICA OF")
	for _, host := range s.Hosts {
		role := "follower"
		if s.IsMember(host) {
			role = "Raft member"
		}
		var primaries, replicas []string
		for _, n := range s.Nodes {
			switch server := fmt.Sprintf("%s (port %d)", printable(n.Name), n.Port); host {
			case n.Primary:
				primaries = append(primaries, server)
			case n.Replica:
				replicas = append(replicas, server)
			}
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", host, role, strings.Join(primaries, ", "), strings.Join(replicas, ", "))
	}
	_ = table.Flush() // a Builder never fails
	return text.String()
}

// describeTimers says which machines make backups.
func describeTimers(s *production.Setup) string {
	var lines strings.Builder
	for _, host := range s.Hosts {
		if backups := s.BackupsOf(host); backups != "" {
			fmt.Fprintf(&lines, "  %s: %s\n", host, backups)
		}
	}
	if lines.Len() == 0 {
		return "\nNo machine makes backups. For daily ones, use --update with --keep-backups 7.\n"
	}
	return "\nEach of these makes its own backups of the whole pool, in /var/lib/ringmain-backup:\n" + lines.String()
}

// nextSteps returns the commands that put a set-up into effect.
func nextSteps(s *production.Setup, dir string, added []string) string {
	text := "\nPut the files into effect:"
	if len(added) > 0 {
		text = fmt.Sprintf("\nInstall the packages of Ringmain and of Redis or Valkey on %s. Then put the files into effect:", strings.Join(added, ", "))
	}
	text += fmt.Sprintf("\n\n  %s/%s\n", shellPath(dir), production.ApplyScript)
	if s.IsChanging() {
		text += "\n" + strings.Join(append(s.Progress.Then, "Then take the next step:"), "\n")
		text += fmt.Sprintf("\n\n  ringmain generate production --update %s --continue\n", shellPath(dir))
	}
	if len(added) == len(s.Hosts) {
		text += "\ndocs/machines.md shows how to connect applications.\n" +
			"For .NET's StackExchange.Redis, list port 6380 of each machine: with serviceName, commands can overtake each other.\n"
	}
	return text
}

var plainPath = regexp.MustCompile(`^[\w./][\w./-]*$`)

// shellPath returns a local path as a word in a shell.
func shellPath(path string) string {
	if !plainPath.MatchString(path) && !strings.HasPrefix(path, "/") {
		path = "./" + path // neither a flag nor an assignment
	}
	return shellescape.Quote(printable(path))
}

package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/admin/preview"
	"ringmain/internal/api"
	"ringmain/internal/wording"
)

// describe returns the output of ringmain status. Figures of the load are for ringmain top.
func (v verdict) describe() string {
	var b strings.Builder
	for _, f := range v.Findings {
		if f.Level != "ok" {
			b.WriteString(printable(strings.ToUpper(f.Level)) + ": ")
		}
		fmt.Fprintln(&b, printable(f.Text))
		if f.Action != "" {
			fmt.Fprintf(&b, "  %s\n", printable(f.Action))
		}
	}
	for _, p := range v.Pools {
		printTable(&b, fmt.Sprintf("Pool %s (%s)", p.Name, p.Setup), v.serverRows(p))
		for _, s := range p.Servers {
			if s.Outage != nil {
				fmt.Fprintf(&b, "  %s\n", printable(describeOutage(s.Node, s.Outage)))
			}
		}
		if p.Embedded {
			b.WriteString("  These servers are embedded, and keep nothing when Ringmain stops.\n")
		}
		if p.Spread != nil {
			fmt.Fprintf(&b, "  %s\n", printable(describeSpread(p.Spread)))
		}
		if last := p.Backups.LastSuccess; !last.IsZero() && p.Backups.OfCounters {
			fmt.Fprintf(&b, "  Last backup of the counters: %s UTC.\n", last.UTC().Format(time.DateTime))
		} else if !last.IsZero() {
			fmt.Fprintf(&b, "  Last backup: %s UTC, with %s.\n", last.UTC().Format(time.DateTime), countKeys(p.Backups.Keys))
		}
		if p.Fleet != nil {
			printTable(&b, "Fleet of pool "+p.Name, memberRows(p.Fleet))
			b.WriteString(describeStandbys(p.Fleet))
		} else if p.View != nil && p.View.Coordinator != "" {
			fmt.Fprintf(&b, "\nThis proxy follows the fleet of pool %s. Its members list each other.\n", printable(p.Name))
		}
	}
	for _, q := range v.Quorums {
		rows := [][]string{{"NODE", "STATE"}}
		for _, s := range q.Servers {
			rows = append(rows, []string{s.Node, s.State})
		}
		printTable(&b, fmt.Sprintf("Quorum %s (%d must agree)", q.Name, q.Majority), rows)
	}
	return b.String()
}

// describeOutage says how long commands have waited for a node, and what has become of them.
func describeOutage(node string, o *api.Outage) string {
	text := fmt.Sprintf("Until %s UTC, %s waited for node %s, for up to %.1f s. ",
		o.Ended.UTC().Format(time.TimeOnly), wording.Count(int(o.Commands), "command"), node, o.LongestSeconds)
	if o.Failed == 0 {
		text += "None failed."
	} else {
		text += fmt.Sprintf("%d failed.", o.Failed)
	}
	if o.Forgotten > 0 {
		text += " The cache forgot " + wording.Count(int(o.Forgotten), "write") + "."
	}
	return text
}

// describeSpread says where the keys are that a pool does not spread.
func describeSpread(s *api.Spread) string {
	if len(s.Prefixes) == 0 {
		return "All keys stay together on node " + s.Anchor + "."
	}
	var quoted []string
	for _, prefix := range s.Prefixes {
		quoted = append(quoted, strconv.Quote(prefix))
	}
	return "Keys with " + preview.Enumerate(quoted, "or") + " are spread. All others stay together on node " + s.Anchor + "."
}

// serverRows returns a heading, and a row for each server of a pool. Only pools with replicas have the column ROLE.
func (v verdict) serverRows(p api.PoolState) [][]string {
	rows := [][]string{{"NODE", "ADDRESS", "ROLE", "STATE"}}
	for _, s := range p.Servers {
		role := "primary"
		if s.Replica {
			role = "replica"
		}
		rows = append(rows, []string{s.Node, cmp.Or(s.Address, "-"), role, v.stateOf(p, s)})
		for _, r := range cmp.Or(s.Replication, &api.Replication{}).Replicas {
			state := strings.ReplaceAll(r.State, "_", " ")
			if s.State == "down" && r.State != api.ReplicaOut { // nobody tends the replicas of such a node
				state = "was " + state
			} else if r.Stalls {
				state += ", failed"
			} else if r.Unsaved {
				state += ", " + notOnDisk
			} else if r.KeepsFailing() {
				state += ", dropped " + wording.Count(r.Setbacks.Count, "time")
			}
			if v.isSlowReplica(p, r) {
				state += ", slow"
			}
			rows = append(rows, []string{s.Node, r.Address, "replica", state})
		}
	}
	if !slices.ContainsFunc(rows, func(row []string) bool { return row[2] == "replica" }) {
		for i := range rows {
			rows[i] = slices.Delete(rows[i], 2, 3)
		}
	}
	return rows
}

func (v verdict) isSlowReplica(p api.PoolState, r api.Replica) bool {
	return slices.ContainsFunc(v.Findings, func(f finding) bool {
		return f.Kind == findings.KindSlowReplica && f.Pool == p.Name && slices.Contains(f.Addresses, r.Address)
	})
}

// notOnDisk is the note on a server that has yet to write its first file, or to rewrite one.
const notOnDisk = "not on disk yet"

// stateNotes has what a finding adds to the state of its servers, by its kind. A finding names three servers at most.
var stateNotes = map[findings.Kind]string{
	findings.KindSlow:          "slow",
	findings.KindFull:          "full",
	findings.KindNearlyFull:    "nearly full",
	findings.KindEmptied:       "came back empty",
	findings.KindFromDump:      "back from a dump",
	findings.KindOneCopy:       "one copy",
	findings.KindTooFewCopies:  "too few copies",
	findings.KindUnsaved:       "cannot save",
	findings.KindReplicaStalls: "stalled",
	findings.KindUncounted:     "writes not counted",
}

// stateOf returns the state of a server, such as "up, slow".
func (v verdict) stateOf(p api.PoolState, s api.ServerState) string {
	words := []string{s.Word()}
	for _, f := range v.Findings {
		if note := stateNotes[f.Kind]; note != "" && f.Pool == p.Name && slices.Contains(f.Nodes, s.Node) {
			words = append(words, note)
		}
	}
	if s.Replication != nil && s.Replication.Unsaved || s.State == "up" && !s.AppendOnlyFile.IsZero() {
		words = append(words, notOnDisk)
	}
	if len(s.Waits) > 0 {
		commands := 0
		for _, w := range s.Waits {
			commands += w.Commands
		}
		words = append(words, fmt.Sprintf("%s waiting (%d s)", wording.Count(commands, "command"), int(s.Waits[0].Seconds)))
	}
	if s.Strays > 0 {
		words = append(words, wording.Count(s.Strays, "stray"))
	}
	return strings.Join(words, ", ")
}

func memberRows(f *api.FleetState) [][]string {
	rows := [][]string{{"MEMBER", "RELEASE", "STATE"}}
	for _, m := range f.Members {
		state := m.State
		if m.Coordinator {
			state += ", coordinator"
		}
		if m.Self {
			state += ", this proxy"
		}
		rows = append(rows, []string{m.Name, cmp.Or(m.Release, "-"), state})
	}
	return rows
}

// describeStandbys returns a line for the end of the members' table, or "".
func describeStandbys(f *api.FleetState) string {
	switch {
	case f.Standby:
		return fmt.Sprintf("  Standbys: %d, including this proxy.\n", f.Standbys)
	case f.Standbys > 0:
		return fmt.Sprintf("  Standbys: %d.\n", f.Standbys)
	}
	return ""
}

// printTable prints an empty line, a title, and indented rows.
func printTable(b *strings.Builder, title string, rows [][]string) {
	fmt.Fprintf(b, "\n%s\n", printable(title))
	t := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i := range row {
			row[i] = printable(row[i])
		}
		fmt.Fprintf(t, "  %s\n", strings.Join(row, "\t"))
	}
	_ = t.Flush() // a Builder does not fail
}

package cli

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/backup"
	"ringmain/internal/move"
	"ringmain/internal/wording"
)

// describeRestore returns the output of ringmain restore. previewed has the homes of the preview, and done is false for a preview.
// doubts is from restore.doubts.
func describeRestore(pool api.PoolState, inputs backup.Inputs, r *move.Strays, previewed []move.StrayHome, doubts []string, done bool) string {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	copied := "TO COPY"
	if done {
		copied = "COPIED"
	}
	fmt.Fprintf(t, "FILE\tSAVED (UTC)\tKEYS\t%s\tEQUAL IN POOL\tCONFLICTS\n", copied)
	for _, in := range inputs {
		for _, s := range r.Sources {
			if s.Node == in.Name() {
				fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%d\n", printable(in.Path), in.Saved.UTC().Format(time.DateTime), s.Keys, s.Copied, s.Equal, s.Conflicts)
			}
		}
	}
	_ = t.Flush() // a Builder does not fail
	fmt.Fprintln(&b)

	total := r.Total()
	var homes []string
	for _, home := range r.Homes {
		if home.Keys > 0 {
			homes = append(homes, fmt.Sprintf("%d to %s", home.Keys, printable(home.Node)))
		}
	}
	switch {
	case total.Keys == 0:
		fmt.Fprintln(&b, "The files have no keys, or all have expired. A restore copies only their functions, if they have any.")
	case total.Copied == 0 && total.Conflicts > 0:
		fmt.Fprintln(&b, "No key is copied, because all exist.")
	case total.Copied == 0:
		fmt.Fprintf(&b, "Pool %s already has all these keys.\n", printable(pool.Name))
	case done:
		fmt.Fprintf(&b, "Restored %s into pool %s: %s.\n", countKeys(total.Copied), printable(pool.Name), strings.Join(homes, ", "))
	case describeFull(pool, previewed) != "":
		fmt.Fprintf(&b, "%s would go into pool %s: %s.\n", countKeys(total.Copied), printable(pool.Name), strings.Join(homes, ", "))
	case total.Copied == 1:
		fmt.Fprintf(&b, "1 key would go into pool %s, which has room for it: %s.\n", printable(pool.Name), strings.Join(homes, ", "))
	default:
		fmt.Fprintf(&b, "%s would go into pool %s, which has room for them: %s.\n", countKeys(total.Copied), printable(pool.Name), strings.Join(homes, ", "))
	}
	b.WriteString(describeFull(pool, previewed))
	if !done {
		b.WriteString(describeEmptied(previewed))
	}
	conflicts := wording.Count(int(total.Conflicts), "conflict")
	if total.Conflicts > 0 {
		const mostExamples = 5
		examples := total.Examples[:min(len(total.Examples), mostExamples)]
		fmt.Fprintf(&b, "%s, such as %s.\nSuch a key keeps the value that it has in the pool, or in a newer file.\n"+
			"To get the saved value instead, delete the key, and run this command again with --yes. "+
			"That loses its present value, so first copy what you need of that to another key.\n", conflicts, printable(strings.Join(examples, ", ")))
	}
	hasLoss, hasCounters := len(r.LeftOut) > 0, false
	for _, clause := range r.LeftOut {
		fmt.Fprintf(&b, "Left out: %s.\n", printable(clause))
	}
	for _, note := range inputs.Notes() {
		fmt.Fprintln(&b, printable(note.Text))
		hasLoss = hasLoss || note.IsLoss
		hasCounters = hasCounters || note.OfCounters
	}
	for _, clock := range r.Clocks {
		fmt.Fprintf(&b, "The clock of node %s is %s this machine's, which decides what has expired, and how long the other keys have left. %s\n",
			printable(clock.Node), api.AheadOrBehind(time.Duration(clock.AheadSeconds)*time.Second), api.ClockAdvice)
	}
	for _, doubt := range doubts {
		fmt.Fprintln(&b, doubt)
	}
	switch {
	case done && len(doubts) > 0:
		fmt.Fprintln(&b, "These files are done, but the pool may still lack keys: decide on the above before you start the applications.")
	case done && total.Conflicts > 0:
		fmt.Fprintf(&b, "The restore is complete except for %s: decide on that, and then start the applications.\n", conflicts)
	case done && hasLoss:
		fmt.Fprintln(&b, "The restore is complete except for what is left out: decide on that, and then start the applications.")
	case done && hasCounters:
		fmt.Fprintln(&b, "The restore of the pool is complete. Start the applications once the quorum has its counters.")
	case done:
		fmt.Fprintln(&b, "The restore is complete: start the applications now.")
	case total.Copied == 0 && total.Keys > 0:
		fmt.Fprintln(&b, "Nothing has changed. With --yes, a restore would only add missing functions.")
	default:
		fmt.Fprintln(&b, "Keys that were deleted since the files were saved return. So stop the applications, and start them last.")
		fmt.Fprintln(&b, "Nothing has changed yet: add --yes to restore.")
	}
	return b.String()
}

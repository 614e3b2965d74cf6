package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/wording"
)

var adoptCountersCommand = Command{
	Name: "quorum adopt", Arguments: "[--force] [--config FILE]",
	Summary: "Let counters take over the numbers in their ordinary keys",
	Details: `A new pattern of counters can match keys that a pool already has. Such a counter is refused, because
it would start over. When all proxies have the pattern, run this command for one of them. It copies
the numbers of all patterns and databases to the quorums, without their TTLs.

It changes no counter that is in use or was deleted, and deletes no ordinary key. So it is safe to
run it again.

It refuses if a proxy does not show the patterns, a number still changes, or a server of a pool does
not answer. With --force, it takes the numbers that it can read. Others may then be given twice.

It names the counters that are lower than their ordinary keys, as after a rollback. Raise them with
INCRBY. If they are meant to be lower, --force ends the warning.` + operatorDetails,
}

// adoptCounters runs `ringmain quorum adopt`.
func adoptCounters(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(adoptCountersCommand, stdout, stderr)
	force := flags.Bool("force", false, "go on although a proxy may lack the patterns, or a server does not answer; accept counters that are lower than their ordinary keys")
	return operatorCommand(flags, args, "", func(o *operator, rest []string) (string, error) {
		if len(rest) > 0 {
			return "", usageError("quorum adopt takes no name, because it covers all quorums")
		}
		var result api.Adoption
		err := o.ask(ctx, http.MethodPost, "/api/adopt-counters?force="+strconv.FormatBool(*force), &result)
		return describeAdoption(result), err
	})
}

func describeAdoption(a api.Adoption) string {
	lines := []string{"no counter has a number to adopt"}
	if a.Adopted.Count > 0 {
		lines = nil
	}
	for _, part := range []struct {
		keys         api.SomeKeys
		noun, format string
	}{
		{a.Adopted, "counter", "adopted %s: %s"},
		{a.Expiring, "counter", "dropped the TTL of %s, because counters never expire: %s"},
		{a.Used, "counter", "left alone %s that the quorum already had: %s"},
		{a.Behind, "counter", "warning: the ordinary key is higher for %s: %s. Raise each with INCRBY, or its numbers may be given twice. " +
			"If they are meant to be lower, --force ends this warning"},
		{a.Others, "key", "skipped %s without an integer, which clients no longer see: %s"},
	} {
		if examples := strings.Join(part.keys.Examples, ", "); part.keys.Count > len(part.keys.Examples) {
			lines = append(lines, fmt.Sprintf(part.format, wording.Count(part.keys.Count, part.noun), printable(examples)+" and others"))
		} else if part.keys.Count > 0 {
			lines = append(lines, fmt.Sprintf(part.format, wording.Count(part.keys.Count, part.noun), printable(examples)))
		}
	}
	if a.Restored && a.Adopted.Count > 0 {
		lines = append(lines, "warning: the quorum was restored from a backup that lacked the adopted counters. If they were in use after that backup, "+
			"their ordinary keys are out of date, and --skip has not moved them: raise each with INCRBY above all numbers that it may have given")
	}
	if a.Skipped != "" {
		lines = append(lines, "warning: --force has overruled this: "+printable(a.Skipped))
	}
	return strings.Join(lines, "\n")
}

package cli

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"

	"ringmain/internal/admin/preview"
	"ringmain/internal/config"
)

var planCommand = Command{
	Name: "plan", Arguments: "[FILE] [--json] [--config RUNNING]",
	Summary: "Show what a reload would change, or another configuration file",
	Details: `Prints the settings that differ, whether a reload can apply them, new warnings, what clients would
notice, and which keys would move to other servers. For the last part, it computes the servers of
100,000 sample keys. It changes nothing.

Without FILE, it asks the running Ringmain, which compares the configuration in use with the
changed file, and lists the requests that have used keys with different hash tags together. With
FILE, it compares this file with the file that --config names. In this case, it connects to
nothing, so it also works on another machine.`,
}

// plan runs `ringmain plan`.
func plan(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(planCommand, stdout, stderr)
	running := flags.Config()
	flags.Lookup("config").Usage = "for the running Ringmain: " + configUsage
	asJSON := flags.Bool("json", false, "print JSON")
	rest, code, done := flags.Parse(args)
	if done {
		return code
	}
	if len(rest) > 1 {
		return flags.UsageError("unexpected argument %q", rest[1])
	}
	var p *preview.Preview
	var err error
	if len(rest) == 0 || sameFile(rest[0], running.Path()) {
		if p, err = askPreview(ctx, flags, running); err != nil {
			return flags.Fail(err)
		}
	} else if p, code = flags.compareFiles(ctx, running, &Source{file: config.File{Path: rest[0]}}); p == nil {
		return code
	}
	if *asJSON {
		err = json.NewEncoder(stdout).Encode(p)
	} else {
		err = printPlan(stdout, p)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// compareFiles compares two configuration files. If there is an error, compareFiles prints it, and returns nil and the
// exit code.
func (f *Flags) compareFiles(ctx context.Context, running, changed *Source) (*preview.Preview, int) {
	next, _, err := load(ctx, changed, false)
	if err != nil {
		return nil, f.invalid(changed.String(), err)
	}
	current, _, err := load(ctx, running, false)
	if err != nil {
		return nil, f.invalid(running.String(), err)
	}
	p, err := preview.Compare(current, next)
	if err != nil {
		return nil, f.Fail(err)
	}
	return p, ExitOK
}

// askPreview asks the running Ringmain what a reload would change. file is the configuration file of the running
// Ringmain.
func askPreview(ctx context.Context, flags *Flags, file *Source) (*preview.Preview, error) {
	o, err := newReader(flags, file)
	if err != nil {
		return nil, err
	}
	p := &preview.Preview{}
	if err := o.ask(ctx, http.MethodGet, "/api/reload", p); err != nil || !p.PrefixesHidden {
		return p, err
	}
	if whole, err := askPreviewAsOperator(ctx, flags, file); err == nil {
		return whole, nil
	}
	return p, nil // which says what it lacks
}

// askPreviewAsOperator is askPreview with the privilege to see the names of keys.
func askPreviewAsOperator(ctx context.Context, flags *Flags, file *Source) (*preview.Preview, error) {
	o, err := newOperator(flags, file)
	if err != nil {
		return nil, err
	}
	via, err := o.privileged(ctx, o.token)
	if err != nil {
		return nil, err
	}
	p := &preview.Preview{}
	return p, o.send(ctx, via, http.MethodGet, "/api/reload", p)
}

// sameFile reports whether both paths lead to the same file.
func sameFile(a, b string) bool {
	one, errOne := os.Stat(a)
	other, errOther := os.Stat(b)
	return errOne == nil && errOther == nil && os.SameFile(one, other)
}

package cli

import (
	"flag"
	"slices"
)

// This file chooses the flags that the help, the man page and the completions show. The others stay accepted, so that a script can
// give all commands the flags of serve.

// proxyFlags describe a proxy without a file. Most commands only need to find it, with --admin.
var proxyFlags = append([]string{"node", "listen", "allow-open", "data", "members", "member"}, sidecarFlags...)

// hide leaves flags out of the help.
func (f *Flags) hide(names ...string) { f.hidden = append(f.hidden, names...) }

// show puts flags that Config hides back into the help.
func (f *Flags) show(names ...string) {
	f.hidden = slices.DeleteFunc(f.hidden, func(name string) bool { return slices.Contains(names, name) })
}

// shown returns the flags for the help, in alphabetical order.
func (f *Flags) shown() (list []describedFlag) {
	f.VisitAll(func(one *flag.Flag) {
		if !slices.Contains(f.hidden, one.Name) {
			list = append(list, describeFlag(one))
		}
	})
	return list
}

// form is one use of a command, which its first argument selects.
type form struct {
	// help replaces that of the command, unless its Name is "".
	help Command
	// hidden has the flags of other forms.
	hidden []string
}

// narrow makes the help and the usage those of the form that the first argument selects, if any.
func (f *Flags) narrow(word string) {
	chosen := f.forms[word]
	f.hide(chosen.hidden...)
	if chosen.help.Name != "" {
		f.command = chosen.help
	}
}

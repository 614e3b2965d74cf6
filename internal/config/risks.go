package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// Risk is a fault that Ringmain refuses to allow, unless Config.Accept names it.
type Risk string

// The risks. docs/guarantees.md says what each can cost.
const (
	UndeclaredKeys  Risk = "undeclared_keys"
	OtherLists      Risk = "other_lists"
	SavedRoles      Risk = "saved_roles"
	MixedReleases   Risk = "mixed_releases"
	PlainRaft       Risk = "plain_raft"
	UnusedVariables Risk = "unused_variables"
)

var risks = []Risk{UndeclaredKeys, OtherLists, SavedRoles, MixedReleases, PlainRaft, UnusedVariables}

// These variables add to Config.Accept and Config.MayForget, even beside a file. So a fleet can set them before its upgrade, while
// its proxies would reject the keys.
const (
	AcceptVariable    = "RINGMAIN_ACCEPT"
	MayForgetVariable = "RINGMAIN_MAY_FORGET"
)

// Accepts reports whether the operator has accepted a risk.
func (c *Config) Accepts(r Risk) bool { return slices.Contains(c.Accept, string(r)) }

// HowToAccept returns the last clause of a refusal, which follows its cure and ", or".
func HowToAccept(r Risk) string {
	return fmt.Sprintf("accept the risk with %s=%s (in a file, accept: [%[2]s])", AcceptVariable, r)
}

// risks checks Accept and MayForget.
func (v *validator) risks(c *Config) {
	for i := range c.Accept {
		v.risk(fmt.Sprintf("accept[%d]", i), &c.Accept[i])
	}
	if len(c.MayForget) > maxPatterns {
		v.problem("may_forget", "must be at most %d patterns, are %d", maxPatterns, len(c.MayForget))
		return
	}
	for i, keys := range c.MayForget {
		v.forgettable(fmt.Sprintf("may_forget[%d]", i), keys)
	}
}

// risk checks the name of a risk, and corrects its case.
func (v *validator) risk(path string, name *string) {
	var names []string
	for _, r := range risks {
		names = append(names, string(r))
	}
	v.oneOf(path, name, names...)
}

// forgettable checks a pattern of MayForget.
func (v *validator) forgettable(path, keys string) {
	if keys == "" || len(keys) > maxPrefix {
		v.problem(path, "must be a pattern of 1 to %d bytes, such as queue:*", maxPrefix)
	}
}

// readAcceptances adds the contents of AcceptVariable and MayForgetVariable.
func (c *Config) readAcceptances() Problems {
	v := &validator{}
	for _, name := range TypedPatterns(strings.ReplaceAll(os.Getenv(AcceptVariable), " ", ",")) {
		v.risk(AcceptVariable, &name)
		c.Accept = append(c.Accept, name)
	}
	patterns := TypedPatterns(os.Getenv(MayForgetVariable))
	if err := CheckTypedPatterns(patterns); err != nil {
		v.problem(MayForgetVariable, "%v", err)
	} else if len(patterns) > maxPatterns {
		v.problem(MayForgetVariable, "must be at most %d patterns, are %d", maxPatterns, len(patterns))
	}
	for _, keys := range patterns {
		v.forgettable(MayForgetVariable, keys)
	}
	c.MayForget = append(c.MayForget, patterns...)
	return v.problems
}

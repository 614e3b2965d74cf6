package config

import (
	"slices"
	"strings"
	"testing"
)

func TestVariablesAddToTheAcceptancesOfAFile(t *testing.T) {
	t.Setenv(AcceptVariable, "Plain_Raft, other_lists")
	t.Setenv(MayForgetVariable, "jobs:*, 'tag:*'")
	c, err := Parse("f.yaml", []byte("pools: {main: {embedded: 3}}\naccept: [saved_roles]\nmay_forget: ['queue:*']"))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range risks {
		if want := r == PlainRaft || r == OtherLists || r == SavedRoles; c.Accepts(r) != want {
			t.Errorf("Accepts(%s) = %v", r, !want)
		}
	}
	if want := []string{"queue:*", "jobs:*", "tag:*"}; !slices.Equal(c.MayForget, want) {
		t.Errorf("MayForget = %q, want %q", c.MayForget, want)
	}
}

func TestInvalidAcceptancesAreErrorsWithTheirPlace(t *testing.T) {
	for _, c := range []struct{ variable, value, text, want string }{
		{AcceptVariable, "all", "", `RINGMAIN_ACCEPT: must be undeclared_keys, other_lists`},
		{AcceptVariable, "", "accept: [plain_raft, raft]", `f.yaml:2: accept[1]: must be undeclared_keys`},
		{MayForgetVariable, "a:* b:*", "", `RINGMAIN_MAY_FORGET: "a:* b:*" has a space`},
		{MayForgetVariable, "", `may_forget: [""]`, `may_forget[0]: must be a pattern`},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Setenv(c.variable, c.value)
			if _, err := Parse("f.yaml", []byte("pools: {main: {embedded: 3}}\n"+c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

package quorums

import (
	"testing"

	"ringmain/internal/config"
)

func TestPasswordOfARemovedQuorumIsForgotten(t *testing.T) {
	parsed := func(more string) *config.Config {
		cfg, err := config.Parse("test", []byte("pools: {main: {embedded: 1}}\n"+more))
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	probe := config.NewSecret("probe")
	r := startQuorum(t, nil, nil, "embedded: 3")
	// isKnown reports whether there is a login for a quorum. Passwords.Of ignores the given password if there is one.
	isKnown := func(quorum string) bool {
		login := "quorums." + quorum + ".auth"
		known := r.all.Passwords.Of(login, probe).Password() != "probe"
		if !known {
			r.all.Passwords.Forget(login)
		}
		return known
	}
	change := func(more string) *Change {
		c, err := r.all.Prepare(t.Context(), parsed(more), true)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}

	discarded := change("quorums: {other: {embedded: 1}}\nlocks: [{keys: 'l:*', quorum: other}]\n")
	if !isKnown("safe") || !isKnown("other") {
		t.Error("a quorum that runs has no login")
	}
	discarded.Discard()
	if !isKnown("safe") || isKnown("other") {
		t.Errorf("after Discard: the present quorum has a login: %v, the new one: %v", isKnown("safe"), isKnown("other"))
	}

	removal := change("")
	removal.Use()
	removal.Finish()
	if isKnown("safe") {
		t.Error("the removed quorum still has a login")
	}
}

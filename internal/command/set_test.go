package command

import "testing"

func TestSetHasItsCommandsAndTheirSubcommands(t *testing.T) {
	set := SetOf(Named("KEYS"), Named("Client  LIST"), Named("script"), Named("config|get"))
	for name, want := range map[string]bool{
		"keys": true, "client|list": true, "script|load": true, "script|flush": true, "config|get": true,
		"client|kill": false, "config|set": false, "flushdb": false,
	} {
		if set.Has(row(name)) != want {
			t.Errorf("Has(%s) is not %t", name, want)
		}
	}
	if (Set{}) != SetOf() || set.Has(&Command{id: Unlisted()}) {
		t.Error("the empty set has two forms, or a set has a command that is not in the table")
	}
	for _, name := range []string{"", "nothing", "client nothing", "keys *", "client list now"} {
		if c := Named(name); c != nil {
			t.Errorf("Named(%q) = %s", name, c.Name)
		}
	}
}

func TestSetIncludesOnlyItsSubsets(t *testing.T) {
	for c := range All() {
		one, two := SetOf(c), SetOf(c, row("client|list"))
		if !two.Includes(one) || !one.Includes(Set{}) || (Set{}).Includes(one) || one.Includes(two) != (c.Name == "client") {
			t.Errorf("wrong for %s", c.Name)
		}
	}
}

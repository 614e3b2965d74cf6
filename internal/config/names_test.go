package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestServerNamesMayBeInAnyScript(t *testing.T) {
	for _, name := range []string{
		"café", "cafe\u0301", "北京", "сервер-1", "кэш", "mo\u200cx", "🦊", "👩\u200d🚀", "a,b=c", strings.Repeat("é", 136),
	} {
		c, err := Parse("f", fmt.Appendf(nil, "pools: {main: {nodes: [{name: %q, address: 'a:1'}]}}", name))
		if err != nil {
			t.Errorf("%q: %v", name, err)
		} else if got := c.Pools["main"].Nodes[0].Name; got != name {
			t.Errorf("%q became %q", name, got)
		}
	}
}

func TestServerNamesAreVisible(t *testing.T) {
	for _, name := range []string{
		"a b", "a\u00a0b", "a\tb", "a\nb", "a\x1b[31m", "a\u0085", "a\u202eb", "a\ufeff", "a\u2028", "a\ufffd", strings.Repeat("é", 137),
	} {
		_, err := Parse("f", []byte("pools: {main: {nodes: [{name: "+quoteYAML(name)+", address: 'a:1'}]}}"))
		if err == nil || !strings.Contains(err.Error(), "nodes[0].name: must be at most 272 bytes of visible UTF-8") {
			t.Errorf("%q: %v", name, err)
		}
	}
}

package config

import (
	"fmt"
	"strings"
	"testing"
)

var mistypedSpreads = []string{
	"cache: session:", "[cache:,session:]", `["cache:", "session:"]`, `'cache:,session:'`, "“cache:”,“session:”", "‘cache:,session:’",
	"cache:\u200b,session:", "\ufeffcache:,session:", "cache:\u00a0session:", "cache:;session:", "cache:|session:", "cache:，session:",
	"cache：,session：", "(cache:,session:)", "{cache:,session:}", "cache:*,session:*", "cache:\nsession:", `spread: ["cache:", "session:"]`,
}

func TestMistypedSpreadFlagIsShownCorrected(t *testing.T) {
	for _, text := range mistypedSpreads {
		text = strings.Replace(text, "session", "page", 1) // unlike the example in errors
		if _, err := ParseSpread(text); err == nil || !strings.HasSuffix(err.Error(), " --spread cache:,page:") {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, text := range []string{"[]", `""`, "--tls"} {
		if got, err := ParseSpread(text); err == nil {
			t.Errorf("%q is read as %q", text, got)
		}
	}
}

func TestSpreadFlagTakesUnusualPrefixes(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "cache:, session:": "cache: session:", " a ,b,\r": "a b", `:1:,user|,[app]:,a[1],App\Models,größe:`: `:1: user| [app]: a[1] App\Models größe:`,
	} {
		if got, err := ParseSpread(text); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestMistypedSpreadInAFileIsOneWarning(t *testing.T) {
	for _, prefix := range []string{"cache: session:", "cache:,session:", "[cache:]", "“cache:”", "'cache:'", "cache:\u200b", "cache: "} {
		c := mustParse(t, fmt.Sprintf("pools: {main: {nodes: ['a:1'], spread: [%q]}}", prefix))
		if len(c.Warnings) != 1 || c.Warnings[0].Path != "pools.main.spread[0]" || c.Pools["main"].Spread[0] != prefix {
			t.Errorf("%q: %v", prefix, c.Warnings)
		}
	}
}

func FuzzCorrectedSpreadIsAccepted(f *testing.F) {
	for _, text := range mistypedSpreads {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParseSpread(text)
		if _, err := ParseSpread(strings.Join(meantPrefixes(text), ",")); err != nil {
			t.Error(err)
		}
	})
}

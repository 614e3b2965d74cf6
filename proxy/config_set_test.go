package proxy

import (
	"strings"
	"testing"

	"ringmain/resp"
	"ringmain/router"
)

func TestConfigSetIsUncertainIfTheServersMayDiffer(t *testing.T) {
	const ok, refusal, lost = "+OK\r\n", "-ERR no\r\n", ""
	value := func(v string) string { return string(resp.AppendCommand(nil, "maxmemory-samples", v)) }
	for cause, rounds := range map[string][][]string{
		"has another value": {{ok, ok}, {value("7"), value("8")}},
		"has not undone it": {{ok, refusal}, {refusal}},
		"has not confirmed": {{ok, lost}},
	} {
		f := newPoolScene(t, 2)
		f.core.AllowConfigSet = map[string]bool{f.core.Snapshot.AllPlaces(router.ByRoutes).Pool: true}
		for range 2 { // the command waits for the settings, and reads them once more
			f.sends("CONFIG SET maxmemory-samples 7\r\n")
			f.answers(0, value("5"))
			f.answers(1, value("5"))
		}
		for _, replies := range rounds {
			for i, reply := range replies {
				if reply == lost {
					f.loop.dialled[i].Closed(nil)
					f.runsFor(2 * f.core.Backends[i].Request)
				} else {
					f.answers(i, reply)
				}
			}
		}
		if got := f.client.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN ") || !strings.Contains(got, cause) {
			t.Errorf("a server %s: %q", cause, got)
		}
	}
}

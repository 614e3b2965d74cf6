package main

import (
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// sufferings returns the sum of many requests of a new worker, after its fill and a fault.
func sufferings(t *testing.T, fault func(), proxies ...*redistest.Server) (sum harm) {
	w := newLookAsideWorker(0, addressesOf(proxies))
	defer w.close()
	if err := w.fill(); err != nil {
		t.Fatal(err)
	}
	fault()
	for range 1000 {
		sum.add(w.request())
	}
	return sum
}

func TestLookAsideCountsFailuresAndTellsOldValuesApart(t *testing.T) {
	first, second := redistest.Start(t), redistest.Start(t)
	if h := sufferings(t, func() {}, first); h.commands <= 1000 || h.longestWait == 0 || h.scripts == 0 ||
		h.failed+h.failedScripts+h.old+h.oldAfterFailure > 0 {
		t.Errorf("with one server: %+v", h)
	}
	if h := sufferings(t, func() {}, first, second); h.old == 0 || h.failed+h.oldAfterFailure > 0 {
		t.Errorf("with two servers that share nothing: %+v", h)
	}
	forbid := func(rule string) func() {
		return func() {
			if _, err := first.Do("ACL", "SETUSER", "default", rule); err != nil {
				t.Fatal(err)
			}
		}
	}
	if h := sufferings(t, forbid("-eval"), first); h.failedScripts == 0 || h.failedScripts != h.scripts || h.failed > 0 {
		t.Errorf("without scripts: %+v", h)
	}
	if h := sufferings(t, forbid("-del"), first); h.failed == 0 || h.oldAfterFailure == 0 || h.old > 0 {
		t.Errorf("without deletions: %+v", h)
	}
	if h := sufferings(t, first.Kill, first); h.failed != 1000 || h.commands != 1000 {
		t.Errorf("without a server: %+v", h)
	}
}

func TestHangIsReportedWithItsReturnForBothSystems(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	o, err := parse(strings.Fields("-outages -quick"))
	if err != nil {
		t.Fatal(err)
	}
	scratch := &fleet{}
	defer scratch.close()
	if o.binary, err = scratch.ringmainBinary(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	var report strings.Builder
	if err := reportOutage(t.Context(), o, &report, outages[len(outages)-1], cacheSystems); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`hangs \| twemproxy \| \d+ \| [1-9]`, `hangs \| Ringmain \| [1-9]\d* \| 0 \| 0 \| 0 \| [1-9]`,
		`its data \| Ringmain \| [1-9]\d* \| 0 \| 0 \| 0 \|`, `its data \| twemproxy \| [1-9]`} {
		if !regexp.MustCompile(want).MatchString(report.String()) {
			t.Errorf("no row matches %s:\n%s", want, &report)
		}
	}
}

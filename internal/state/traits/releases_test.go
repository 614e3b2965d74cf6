package traits

import (
	"strings"
	"testing"
)

func TestOnlyReleasesThatPackDifferentlyMisreadEachOther(t *testing.T) {
	for _, c := range []struct{ reader, writer, cure string }{
		{"redis 8.8.0", "redis 7.0.15", "redis 8.8.5"},
		{"redis 8.8.4", "redis 8.8.5", "redis 8.8.5"},
		{"redis 8.10.3", "redis 8.6.2", "redis 8.10.4"},
		{"redis 8.9.240", "redis 8.8.5", "redis 8.10.4"},
		{"valkey 9.1.2", "valkey 9.0.3", "valkey 9.1.3"},
		{"valkey 9.1.0", "redis 7.0.15", "valkey 9.1.3"},
		{"valkey 9.0.9", "valkey 9.1.0", "valkey 9.1.3"},
		{"redis 7.2.4", "valkey 9.1.0", "valkey 9.1.3"},
		{"redis 8.8.5", "redis 8.10.0", "redis 8.10.4"},
		{"redis 8.8.0", "redis 8.8.0", ""},
		{"redis 8.10.1", "redis 8.8.4", ""},
		{"redis 8.8.5", "redis 7.0.15", ""},
		{"redis 8.8.5", "redis 8.8.0", ""},
		{"redis 8.12.0", "redis 8.10.3", ""},
		{"valkey 9.2.0", "valkey 9.1.0", ""},
		{"valkey 9.1.3", "valkey 8.1.1", ""},
		{"redis 8.8.0", "", ""},
		{"", "redis 8.8.0", ""},
	} {
		clause := Misreading(c.reader, c.writer)
		if Misreads(c.reader, c.writer) != (c.cure != "") || c.cure != "" && !strings.Contains(clause, "upgrade it to "+c.cure) {
			t.Errorf("%q reading %q gives %q, want the cure %q", c.reader, c.writer, clause, c.cure)
		}
	}
}

func TestPatchReleasesAndOtherProductsAreNotNewerThanKnown(t *testing.T) {
	for release, want := range map[string]bool{
		"redis 8.12.99": false, "redis 8.2.0": false, "valkey 9.2.7": false, "dragonfly 10.0.0": false, "": false,
		"redis 8.13.240": true, "redis 9.0.0": true, "redis 255.255.255": true, "valkey 9.3.0": true, "valkey 10.0.0": true,
	} {
		if IsNewerThanKnown(release) != want {
			t.Errorf("%q is newer than known: %v", release, !want)
		}
	}
}

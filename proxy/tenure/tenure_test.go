package tenure

import (
	"testing"
	"time"
)

func TestTenureThatHasEndedNeverReturns(t *testing.T) {
	now := time.Second
	o := NewOffice(func() time.Duration { return now })
	first := o.Begin(2 * time.Second)
	if !first.Extend(3*time.Second) || o.Current() != first {
		t.Fatal("the tenure cannot be extended in time")
	}
	now = 3 * time.Second
	if first.Extend(time.Hour) || first.Valid() || first.Revoked() || o.Current() != nil {
		t.Error("the tenure lasts beyond its end")
	}
	second := o.Begin(4 * time.Second)
	if first.Perpetuate(); first.Valid() || o.Current() != second {
		t.Error("the next tenure has revived the first")
	}
	if second.Revoke(); second.Valid() || !second.Revoked() {
		t.Error("a revoked tenure lasts")
	}
}

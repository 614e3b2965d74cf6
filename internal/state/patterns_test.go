package state

import "testing"

func TestRestoreAndAdoptionUnsettleOnlyCounters(t *testing.T) {
	settled := &Patterns{List: []Pattern{{Stage: StageSettled}, {Stage: StageSettled, MaxTTL: 1}}}
	inUse, waiting := []Planned{{}}, []Planned{{Condition: Condition{Unadopted: true}}}
	taken := []Planned{{Condition: Condition{Code: Stranger, Unadopted: true}}}
	for name, c := range map[string]struct {
		before, next Plan
		want         Stage
	}{
		"backup":   {Plan{}, Plan{Backups: &BackupRecord{}}, StageSettled},
		"restore":  {Plan{}, Plan{Backups: &BackupRecord{Backups: Backups{Restores: []OpenRestore{{}}}}}, StageBinding},
		"stranger": {Plan{Servers: inUse}, Plan{Servers: waiting}, StageSettled},
		"adoption": {Plan{Servers: waiting}, Plan{Servers: inUse}, StageBinding},

		"a stranger leaves":         {Plan{Servers: taken}, Plan{Servers: inUse}, StageSettled},
		"a stranger keeps its data": {Plan{Servers: taken}, Plan{Servers: []Planned{{Leftovers: true}}}, StageBinding},
	} {
		c.next.Patterns = settled
		c.next.UnsettleCounters(&c.before)
		if got := c.next.Patterns.List; got[0].Stage != c.want || got[1].Stage != StageSettled || settled.List[0].Stage != StageSettled {
			t.Errorf("%s: the patterns are %+v, and were %+v", name, got, settled.List)
		}
	}
}

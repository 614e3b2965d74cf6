package move

import (
	"maps"
	"testing"
)

func TestRoomLeavesOutWhatTheServerDoesNotCount(t *testing.T) {
	var r room
	r.readMemory("used_memory:300000000\r\nmaxmemory:256000000\r\nmem_not_counted_for_evict:50000000\r\n", false)
	if want := int64(6_000_000 - reserve - 1_000_000); !r.limited || r.spare != want {
		t.Errorf("%d bytes are spare, want %d", r.spare, want)
	}
	r.readMemory("used_memory:300000000\r\nmaxmemory:0\r\n", false)
	if !r.take(demand{likely: 1 << 40, most: 1 << 40}, false) {
		t.Error("a server without a limit has no room")
	}
}

func TestAKeyNeedsRoomForTheHashTableThatItDoubles(t *testing.T) {
	const full = 1 << 20 // entries; the next table takes 16 MiB
	const overloaded = 1_696_596
	for name, c := range map[string]struct {
		room room
		fits bool
	}{
		"the last free slot":         {room{tables: map[int]tables{3: {keys: full - 1}}, spare: 1 << 20}, true},
		"a full table":               {room{tables: map[int]tables{3: {keys: full}}, spare: 15 << 20}, false},
		"a full table, and room":     {room{tables: map[int]tables{3: {keys: full}}, spare: 17 << 20}, true},
		"another database":           {room{tables: map[int]tables{0: {keys: full}}, spare: 15 << 20}, true},
		"a full table of TTLs":       {room{tables: map[int]tables{3: {full + 5, full}}, spare: 15 << 20}, false},
		"both tables":                {room{tables: map[int]tables{3: {full, full}}, spare: 17 << 20}, false},
		"a doubling that is overdue": {room{tables: map[int]tables{3: {keys: overloaded}}, spare: 1 << 20}, false},
		"a doubling that had room":   {room{tables: map[int]tables{3: {keys: overloaded}}, spare: 1 << 20, widest: 17 << 20}, true},
		"full buckets":               {room{tables: map[int]tables{3: {keys: 7 << 17}}, buckets: true, spare: 15 << 20}, false},
		"buckets with space":         {room{tables: map[int]tables{3: {keys: full}}, buckets: true, spare: 1 << 20}, true},
	} {
		c.room.limited = true
		if fits := c.room.take(demand{likely: 100, most: 100, isNew: true, expires: true, database: 3}, true); fits != c.fits {
			t.Errorf("%s: fits is %v", name, fits)
		}
	}
}

func TestRoomCountsTheKeysOfEachDatabase(t *testing.T) {
	var r room
	r.readKeyspace("db0:keys=9,expires=8,avg_ttl=0\r\ndb3:keys=7,expires=2,avg_ttl=0,subexpiry=1\r\n")
	if want := (map[int]tables{0: {9, 8}, 3: {7, 2}}); !maps.Equal(r.tables, want) {
		t.Errorf("the tables are %v, want %v", r.tables, want)
	}
}

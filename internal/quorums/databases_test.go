package quorums

import (
	"testing"
	"time"

	"ringmain/internal/config"
)

func TestAddedDatabaseIsSearchedForOrdinaryHolders(t *testing.T) {
	former := &setup{cfg: &config.Config{Databases: []int{0, 1}}, moves: &moves{current: &rules{}}}
	for database, want := range map[int]bool{0: false, 1: false, 2: true} {
		next := &setup{cfg: &config.Config{Databases: []int{database}}}
		if err := next.replace(former, time.Now()); err != nil || (next.ordinary != former.ordinary) != want {
			t.Errorf("with database %d, the pools are searched again: %v, want %v: %v", database, next.ordinary != former.ordinary, want, err)
		}
	}
}

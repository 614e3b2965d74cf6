package sample

import "testing"

func TestMajority(t *testing.T) {
	t.Run("a tie", func(t *testing.T) {
		if isMajority(2, 4) {
			t.Error("a tie wins")
		}
	})
}

func TestFirst(t *testing.T) { first([]int{1}) }

func TestBroken(t *testing.T) { t.Error("always") }

func TestSkipped(t *testing.T) { t.Skip() }

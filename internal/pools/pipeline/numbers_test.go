package pipeline

import "testing"

func TestNumbersAreFreeWhenAllLoopsHaveReleasedThem(t *testing.T) {
	const loops, end = 2, 10
	var f freeNumbers
	finds := func(n, want int) {
		t.Helper()
		if first := f.find(n, end); first != want {
			t.Errorf("%d servers get the numbers from %d on, want %d", n, first, want)
		}
	}
	f.release([]int32{1, 2, 4, 5, 6, 9}, loops)
	finds(1, end)
	f.release([]int32{1, 2, 4, 5, 6, 9}, loops)
	finds(2, 1)
	finds(3, 4)
	finds(4, 9)
	f.take(1, 1)
	finds(2, 4)
	f.release([]int32{1}, loops)
	finds(1, 2)
}

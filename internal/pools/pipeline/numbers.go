package pipeline

import (
	"slices"

	"ringmain/proxy"
)

// freeNumbers has the numbers of former servers that other servers may get. If numbers were not used again, each reload that
// adds or replaces a pool would take more memory. Only reloads use freeNumbers. The zero value is ready.
type freeNumbers struct {
	// released counts the event loops that have released a number. When all of them have, the number moves to free.
	released map[int]int
	free     map[int]bool
}

// collectNumbers asks the event loops which numbers they no longer use. Call it before a reload changes anything: until the
// end of a reload, the near cache and the settings of the loops still have the numbers of the servers that leave in it.
func (p *Pipeline) collectNumbers() {
	answers := make(chan []int32, p.world.Loops())
	p.world.Await(func(core *proxy.Core, done func()) {
		answers <- core.ReleaseNumbers()
		done()
	})
	for range len(answers) {
		p.free.release(<-answers, p.world.Loops())
	}
}

// release records that one of the event loops has released these numbers.
func (f *freeNumbers) release(numbers []int32, loops int) {
	if f.free == nil {
		f.released, f.free = map[int]int{}, map[int]bool{}
	}
	for _, number := range numbers {
		i := int(number)
		if f.released[i]++; f.released[i] == loops {
			delete(f.released, i)
			f.free[i] = true
		}
	}
}

// find returns the lowest number at which n free numbers follow each other. No server has ever had the numbers from end on.
func (f *freeNumbers) find(n, end int) (first int) {
	for i := 0; i < min(first+n, end); i++ {
		if !f.free[i] {
			first = i + 1
		}
	}
	return first
}

// take records that servers have got n numbers, from first on.
func (f *freeNumbers) take(first, n int) {
	for i := range n {
		delete(f.free, first+i)
	}
}

// overwrite returns list with these elements at the indices from first on. If list is too short for them, it grows.
func overwrite[E any](list []E, first int, elements ...E) []E {
	return slices.Replace(list, first, min(first+len(elements), len(list)), elements...)
}

package pools

import (
	"context"
	"slices"

	"ringmain/internal/config"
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
func (all *Pools) collectNumbers(ctx context.Context) {
	answers := make(chan []int32, len(all.loops))
	all.onAllLoops(ctx, func(core *proxy.Core) { answers <- core.ReleaseNumbers() })
	for range len(answers) {
		all.free.release(<-answers, len(all.loops))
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

// maxReplicas returns the most numbers that the replicas of a pool can need.
func maxReplicas(cfg *config.Pool) (n int) {
	if cfg.Reads == "primary" {
		return 0
	}
	if cfg.ByCluster() {
		return maxClusterReplicas
	}
	for _, node := range cfg.Nodes {
		n += len(node.Replicas)
	}
	return n
}

// cut shortens the lists of s, so that the next server that is appended gets the number first. The function restore brings
// back the elements that come after the appended ones.
func (s *servers) cut(first int) (restore func()) {
	whole := *s
	s.all, s.options, s.replicas = slices.Clip(s.all[:first]), slices.Clip(s.options[:first]), slices.Clip(s.replicas[:first])
	return func() {
		if n := len(s.all); n < len(whole.all) {
			s.all, s.options, s.replicas = append(s.all, whole.all[n:]...), append(s.options, whole.options[n:]...), append(s.replicas, whole.replicas[n:]...)
		}
	}
}

// overwrite returns list with these elements at the indices from first on. If list is too short for them, it grows.
func overwrite[E any](list []E, first int, elements ...E) []E {
	return slices.Replace(list, first, min(first+len(elements), len(list)), elements...)
}

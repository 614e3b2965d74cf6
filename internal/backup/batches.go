package backup

import (
	"cmp"
	"slices"
)

// maxTogether limits the files that are loaded together only for speed.
const maxTogether = 16

// areDisjoint reports whether a manifest proves that no key is in two of the files.
func (inputs Inputs) areDisjoint() bool {
	mayOverlap := func(in Input) bool { return in.entry == nil || in.entry.MayHaveStrays || in.backup != inputs[0].backup }
	return !slices.ContainsFunc(inputs, mayOverlap)
}

// Batches returns the groups of files to load at the same time. That is all of them if a key may be in several. Otherwise, a group is
// one file, or as many as fit into so many bytes of memory.
func (inputs Inputs) Batches(memory int64) (batches []Inputs) {
	if !inputs.areDisjoint() {
		return []Inputs{inputs}
	}
	free := int64(0) // in the latest batch
	for _, in := range inputs {
		need := cmp.Or(in.memory, memory) // one that does not tell goes alone
		if free == 0 || need > free || len(batches[len(batches)-1]) == maxTogether {
			batches, free = append(batches, nil), memory
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], in)
		free -= need
	}
	return batches
}

package backup

import (
	"cmp"
	"context"
	"slices"

	"ringmain/internal/backup/rdb"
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
func (inputs Inputs) Batches(ctx context.Context, memory int64) (batches []Inputs) {
	if !inputs.areDisjoint() {
		return []Inputs{inputs}
	}
	recorded := int64(0)
	for _, in := range inputs {
		recorded += in.memory
	}
	needsCloserLook := len(inputs) > 1 && memory > 0 && recorded > memory
	free := int64(0) // in the latest batch
	for _, in := range inputs {
		need := cmp.Or(in.memory, memory) // one that does not tell goes alone
		if needsCloserLook {
			need = in.limitByContents(ctx, need)
		}
		if free == 0 || need > free || len(batches[len(batches)-1]) == maxTogether {
			batches, free = append(batches, nil), memory
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], in)
		free -= need
	}
	return batches
}

// limitByContents lowers an estimate of a file's memory, in bytes, if its keys are far smaller. The figure that it records includes buffers,
// the replication backlog, and what values had reserved for their growth.
func (in Input) limitByContents(ctx context.Context, estimate int64) int64 {
	file, info, err := openRegular(in.location())
	if err != nil {
		return estimate // the Gate reports all errors
	}
	defer func() { _ = file.Close() }()
	content, err := rdb.Open(file, info.Size())
	if err != nil {
		return estimate
	}
	index, err := content.Index(ctx)
	if err != nil || index.HasModules {
		return estimate
	}
	return min(estimate, index.Memory*3/2)
}

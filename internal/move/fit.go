package move

// Fit is what the preview of a restore knows about a home's memory besides StrayHome.Bytes and Room. All figures are in bytes.
type Fit struct {
	// All estimates the memory of all its keys in the files, including those that exist. Emptied is its room after a flush.
	All     int64 `json:"all"`
	Emptied int64 `json:"emptied"`
	// Held is the maxmemory that has sufficed for these keys when they were saved, and Limit the present one, or 0.
	Held  int64 `json:"held"`
	Limit int64 `json:"limit"`
	// Largest is as in FileFacts. Backlog is the size of its replication backlog, which counts toward Limit.
	Largest int64 `json:"largest"`
	Backlog int64 `json:"backlog"`
	// Evicts is set if it has a limit and another policy than noeviction. Overdraws is set if a restore may exceed its limit.
	Evicts    bool `json:"evicts,omitempty"`
	Overdraws bool `json:"overdraws,omitempty"`
}

// hasFitted reports whether the keys fill the emptied home no more than a server can be filled. That is a little beyond its maxmemory.
func (f *Fit) hasFitted() bool {
	slack := f.Limit / 32
	isBounded := f.All <= f.Limit*3/2+f.Largest // a maxmemory can be lowered to any value
	return f.Overdraws && isBounded && (f.Held <= f.Limit+slack || f.All <= f.Emptied+reserve+slack)
}

// Buffers returns the memory that must stay free while the keys arrive, so that the home evicts nothing. f may be nil.
func (f *Fit) Buffers() int64 {
	if f == nil || !f.Evicts {
		return 0
	}
	piece := max(f.Largest, min(f.All, pieceBytes))
	return restoreDemand(piece, piece, false, false).likely - piece
}

// FitsEmptied reports whether the home would take all its keys after a flush.
func (f *Fit) FitsEmptied() bool { return f.All+f.Buffers() <= f.Emptied || f.hasFitted() }

// FillsUp reports whether the missing keys need more than the home's room.
func (h *StrayHome) FillsUp() bool {
	return h.Room != nil && h.Keys > 0 && h.Bytes+h.Fit.Buffers() > *h.Room
}

// Fits reports whether the home takes the missing keys. If they fill it up, it must have next to nothing but keys of the files.
func (h *StrayHome) Fits() bool {
	f := h.Fit
	if !h.FillsUp() || f == nil {
		return !h.FillsUp()
	}
	stored, restored := f.Emptied-*h.Room, f.All-h.Bytes
	return f.hasFitted() && stored <= restored+f.All/16+reserve
}

// Overdraft returns by how many bytes the restore may exceed the home's maxmemory. It allows for an estimate that is too low, so that
// what the preview has accepted arrives.
func (h *StrayHome) Overdraft() int64 {
	f := h.Fit
	if f == nil || h.Room == nil || !f.Overdraws || !h.Fits() {
		return 0
	}
	const buffers = 2 << 20
	return max(0, h.Bytes-*h.Room, f.All-f.Emptied) + f.All/8 + f.Backlog + buffers
}

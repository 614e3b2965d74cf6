package backup

import (
	"cmp"
	"context"
	"errors"

	"ringmain/internal/backup/rdb"
	"ringmain/internal/state"
)

// This file tells what the pool of a backup was like, so that it can be built again.

// Settings is the part of a configuration that applications depend on, beyond the pool's layout. It must never have a secret.
type Settings struct {
	// Locks and Counters have the patterns of the keys on quorums.
	Locks     []Lock   `json:"locks,omitempty"`
	Counters  []string `json:"counters,omitempty"`
	Databases []int    `json:"databases,omitempty"`
	// TLS is set if a listener has it.
	TLS      bool      `json:"tls,omitempty"`
	Accounts []Account `json:"accounts,omitempty"`
	// OtherPools has the names of the pools that the backup lacks.
	OtherPools []string `json:"other_pools,omitempty"`
}

// Lock is a pattern of locks, with its max_ttl as a configuration has it.
type Lock struct {
	Keys   string `json:"keys"`
	MaxTTL string `json:"max_ttl"`
}

// Account is a config.User without its passwords.
type Account struct {
	Name          string   `json:"name"`
	Access        string   `json:"access"`
	KeyPrefix     string   `json:"key_prefix,omitempty"`
	AllowCommands []string `json:"allow_commands,omitempty"`
}

// Layout returns that of the pool from which the newest input with one was saved, or nil. If no manifest has it, as before 0.7.0 or for a
// server's own files, it searches the files for the pool's marker, which may read them all.
func (inputs Inputs) Layout(ctx context.Context) *state.Layout {
	for _, in := range inputs {
		if in.backup != nil && in.backup.Layout != nil {
			return in.backup.Layout
		}
		if layout := in.markedLayout(ctx); layout != nil {
			return layout
		}
	}
	return nil
}

func (in Input) markedLayout(ctx context.Context) *state.Layout {
	file, info, err := openRegular(in.location())
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }()
	content, err := rdb.Open(file, info.Size())
	if err != nil {
		return nil
	}
	marker, _ := state.ParseMarker(content.FindString(ctx, state.MarkerKey)) // is empty unless it is valid
	return marker.Layout
}

// Origin describes the pool of a backup. Its Layout is also set for a backup from before 0.7.0, unless no file tells it.
type Origin struct {
	Manifest
	// Memory is the largest maxmemory of its nodes, in bytes. For a node without a known limit, it counts half as much again as that has used.
	Memory int64
}

// FindOrigin reads the folder or the archive of a backup. It needs no server, and compares no checksum. Call it once, in place of Find.
func (f *Finder) FindOrigin(ctx context.Context, path string) (*Origin, error) {
	f.space.freeSpace = freeSpace
	o, err := f.findOrigin(ctx, path)
	if _, isShown := errors.AsType[severalBackups](err); err != nil && !isShown {
		return nil, errors.New(f.show(err.Error()))
	}
	return o, err
}

func (f *Finder) findOrigin(ctx context.Context, path string) (*Origin, error) {
	dir, m, err := f.manifestAt(ctx, path)
	if err != nil {
		return nil, err
	}
	if len(m.Files) == 0 {
		return nil, errors.New("the backup in " + dir + " has no pool: see its counters with --only-counters")
	}
	o := &Origin{Manifest: *m}
	var inputs Inputs
	for i, entry := range m.Files {
		in, err := f.listedInput(ctx, dir, m, &m.Files[i])
		if err != nil {
			return nil, err
		}
		limit := int64(0)
		if entry.MaxMemory != nil {
			limit = *entry.MaxMemory
		}
		inputs, o.Memory = append(inputs, in), max(o.Memory, cmp.Or(limit, in.memory*3/2))
	}
	o.Layout = inputs.Layout(ctx)
	return o, ctx.Err()
}

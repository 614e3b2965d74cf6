package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"

	"ringmain/internal/state"
)

// ID identifies the inputs of a Finder by their contents, whatever their names, order and packaging are.
func (inputs Inputs) ID() string {
	var all []string
	for _, in := range inputs {
		all = append(all, in.fingerprint)
	}
	slices.Sort(all)
	return state.ShortHash(strings.Join(all, " "))
}

// takeFingerprint must precede the replay of a log, whose dump differs each time.
func (in *Input) takeFingerprint() error {
	if in.entry != nil {
		in.fingerprint = in.entry.SHA256
		return nil
	}
	parts := []sniffed{in.sniffed}
	if in.log != nil {
		parts = in.log.parts
	}
	sum := sha256.New()
	for _, part := range parts {
		if err := writeSample(sum, part.path); err != nil {
			return err
		}
	}
	in.fingerprint = hex.EncodeToString(sum.Sum(nil))
	return nil
}

// writeSample writes a file's size and both its ends. A dump begins with its time and ends with its checksum, and a log only grows.
func writeSample(w io.Writer, path string) error {
	const endSize = 64 << 10
	file, info, err := openRegular(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	size := strings.NewReader(fmt.Sprintln(info.Size()))
	_, err = io.Copy(w, io.MultiReader(size, io.NewSectionReader(file, 0, endSize), io.NewSectionReader(file, max(0, info.Size()-endSize), endSize)))
	return err
}

// SeemToFollow reports whether an input seems to have been saved after a fall, which may be zero. keys is the number in all inputs.
func (inputs Inputs) SeemToFollow(fall state.KeyFall, keys int64) bool {
	return !fall.At.IsZero() && slices.ContainsFunc(inputs, func(in Input) bool {
		if in.backup == nil { // a log that was cut to undo a flush can have a later time, too
			return in.Saved.After(fall.At) && state.IsSharpFall(fall.From, keys)
		}
		return in.Saved.After(fall.At) || in.backup.Keys() == fall.To // the backup that has shown the fall began before its record
	})
}

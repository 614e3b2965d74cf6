package cost

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/proxy/scripts"
)

// A Use without keys stands for any two. Where a pool spreads only some keys, that would hold up every move, so families decide.

// FamilyUse says that keys of a scripts.Family were used together with others.
type FamilyUse struct {
	By       string // as in Use
	Prefix   string
	Anchored bool
}

// Overlap returns the beginning of the keys that are in the family and begin with prefix, if there can be any.
func (u FamilyUse) Overlap(prefix string) (start string, ok bool) {
	if strings.HasPrefix(prefix, u.Prefix) {
		return prefix, true
	}
	return u.Prefix, strings.HasPrefix(u.Prefix, prefix)
}

// UsedWithOthers returns a command, transaction or script that may have used keys with a prefix together with others.
func UsedWithOthers(families []FamilyUse, prefix string) (by string, ok bool) {
	for _, use := range families {
		if _, overlaps := use.Overlap(prefix); overlaps && !use.isAnyAnchored() {
			return use.By, true
		}
	}
	return "", false
}

// isAnyAnchored reports whether the use is by a script that may use any anchored key. That says nothing about one prefix.
func (u FamilyUse) isAnyAnchored() bool { return u.Anchored && u.Prefix == "" }

// AddFamilies is Add for families.
func (m *Memory) AddFamilies(families map[scripts.Family]scripts.MixedSource, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.families, func(_ scripts.Family, u latestUse) bool { return now.Sub(u.at) > Recent })
	if m.families == nil {
		m.families = map[scripts.Family]latestUse{}
	}
	for family, source := range families {
		if _, known := m.families[family]; !known {
			family = family.Fit(len(m.families), maxUses)
		}
		m.families[family] = latestUse{source.Kind.String() + " " + source.Name, now}
	}
}

// Families returns the families of a pool, sorted.
func (m *Memory) Families(pool string) (list []FamilyUse) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for family, u := range m.families {
		if family.Pool == pool {
			list = append(list, FamilyUse{u.by, family.Prefix, family.Anchored})
		}
	}
	slices.SortFunc(list, func(a, b FamilyUse) int { return cmp.Or(cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.By, b.By)) })
	return list
}

const (
	// A note only has the *stem* of a family: the first stemLength bytes of its prefix, each replaced by one of stemLetters. That tells
	// most families apart, and a process can ask for all such notes.
	stemLength  = 2
	stemLetters = "abcdefghijklmnopqrstuvwxyz_"
	// maxStems limits the notes for the families of a pool. Beyond it, one note stands for all keys.
	maxStems = 32
)

// HasFamilies says that FamilyNotes were written for anchored keys, or for others.
func HasFamilies(pool string, anchored bool) Note {
	return Note(fmt.Sprintf("pool %q: families are noted, anchored: %t", pool, anchored))
}

// stemNote returns the note for the stem of a prefix.
func stemNote(pool, prefix string, anchored bool) Note {
	stem := []byte(prefix[:min(len(prefix), stemLength)])
	for i, c := range stem {
		if strings.IndexByte(stemLetters, c) < 0 {
			stem[i] = '_'
		}
	}
	return Note(fmt.Sprintf("pool %q: keys with %q are used together, anchored: %t", pool, stem, anchored))
}

// PossibleFamilyNotes returns each note that FamilyNotes can return for a pool.
func PossibleFamilyNotes(pool string) (notes []Note) {
	for _, anchored := range []bool{false, true} {
		notes = append(notes, HasFamilies(pool, anchored))
		for stems := []string{""}; len(stems) > 0; stems = stems[1:] {
			notes = append(notes, stemNote(pool, stems[0], anchored))
			for _, c := range stemLetters {
				if len(stems[0]) < stemLength {
					stems = append(stems, stems[0]+string(c))
				}
			}
		}
	}
	return notes
}

// FamilyNotes returns the notes that tell other processes of some families, sorted.
func FamilyNotes(pool string, uses []FamilyUse) []Note {
	stems, kinds := map[Note]bool{}, map[bool]bool{}
	for _, u := range uses {
		stems[stemNote(pool, u.Prefix, u.Anchored)] = true
		kinds[u.Anchored] = true
	}
	if len(stems) > maxStems {
		clear(stems)
		for anchored := range kinds {
			stems[stemNote(pool, "", anchored)] = true
		}
	}
	for anchored := range kinds {
		stems[HasFamilies(pool, anchored)] = true
	}
	return slices.Sorted(maps.Keys(stems))
}

// FamiliesIn returns the families in the notes of a pool that matter if it spreads some prefixes, or all keys if these are nil. has
// reports which of some notes exist.
func FamiliesIn(pool string, spread []string, has func([]Note) (map[Note]bool, error)) (uses []FamilyUse, _ error) {
	meaning := map[Note][]FamilyUse{UsedTogether(pool): nil, HasFamilies(pool, false): nil}
	for _, prefix := range orAllKeys(spread) {
		for _, anchored := range []bool{false, true} {
			for n := range min(len(prefix), stemLength) + 1 {
				note := stemNote(pool, prefix[:n], anchored)
				meaning[note] = append(meaning[note], FamilyUse{Prefix: prefix, Anchored: anchored})
			}
			if note := HasFamilies(pool, anchored); len(prefix) < stemLength { // any longer stem may begin with it
				meaning[note] = append(meaning[note], FamilyUse{Prefix: prefix, Anchored: anchored})
			}
		}
	}
	notes := slices.Sorted(maps.Keys(meaning))
	found, err := has(notes)
	for _, note := range notes {
		if found[note] {
			uses = append(uses, meaning[note]...)
		}
	}
	if found[UsedTogether(pool)] && !found[HasFamilies(pool, false)] { // as for a script without keys, whose family can be unknown
		uses = append(uses, FamilyUse{})
	}
	return uses, err
}

// orAllKeys returns the prefixes of a pool's setting spread, with the empty one in place of nil.
func orAllKeys(spread []string) []string {
	if spread == nil {
		return []string{""}
	}
	return spread
}

// partsFamily returns the beginning of the keys of a family that are hashed after the change, if some of them get different servers.
func (w *weighing) partsFamily(owners []Owner, u FamilyUse) (start string, parts bool) {
	for _, prefix := range orAllKeys(w.After.Spread) {
		start, overlaps := u.Overlap(prefix)
		wasHashed := slices.ContainsFunc(orAllKeys(w.Before.Spread), func(p string) bool { return strings.HasPrefix(start, p) })
		if !overlaps || u.Anchored && wasHashed {
			continue
		}
		// Each made-up key is compared with the first one on its server. The empty key stands for the anchored ones.
		const madeUp = 2000
		partners := map[int][]byte{w.Before.Owner(nil): nil}
		for i := range madeUp {
			key := fmt.Appendf(nil, "%skey:%d", start, i)
			partner, found := partners[w.Before.Owner(key)]
			if !found {
				partners[w.Before.Owner(key)] = key
			} else if w.parts(owners, partner, key) {
				return start, true
			}
		}
	}
	return "", false
}

package backup

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// maxListed is how many of the newest backups a list has. As many older ones follow if they are spared.
const maxListed = 20

// severalBackups is an error of several lines, whose paths have been through Finder.show.
type severalBackups string

// Error implements error.
func (s severalBackups) Error() string { return string(s) }

// refuseSeveral returns a list to choose from if more than one of a folder's entries is a backup.
func (f *Finder) refuseSeveral(dir string, entries []fs.DirEntry) error {
	type row struct {
		path    string
		began   time.Time
		keys    int64
		quorums string
	}
	var rows []row
	for _, entry := range slices.Backward(entries) { // within a second, the names of a Series give the order
		path := filepath.Join(dir, entry.Name())
		if m, err := readManifest(path); err == nil {
			rows = append(rows, row{path, m.Began, m.Keys(), m.aboutQuorums()})
		}
	}
	if len(rows) < 2 {
		return nil
	}
	slices.SortStableFunc(rows, func(a, b row) int { return b.began.Compare(a.began) })
	var b strings.Builder
	fmt.Fprintf(&b, "%s has several backups: %s\n", f.show(dir), f.advise(dir, "name the folder of one"))
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "FOLDER\tSAVED (UTC)\tKEYS")
	listed := 0
	for _, r := range rows {
		limit, remark := maxListed, ""
		if exists(filepath.Join(r.path, sparedName)) {
			limit, remark = 2*maxListed, " (spared: keys were lost after it)"
		}
		if listed < limit {
			fmt.Fprintf(table, "\n%s\t%s\t%d%s%s", f.show(r.path), r.began.UTC().Format(time.DateTime), r.keys, f.show(r.quorums), remark)
			listed++
		}
	}
	_ = table.Flush() // a Builder does not fail
	if listed < len(rows) {
		fmt.Fprintf(&b, "\nand %d more", len(rows)-listed)
	}
	return severalBackups(b.String())
}

// wholeBackups replaces a backup's manifest by its folder, and leaves out the other files of that backup. DIR/* names all of these.
func wholeBackups(paths []string) []string {
	result := slices.Clone(paths)
	for _, manifest := range paths {
		if filepath.Base(manifest) != ManifestName {
			continue
		}
		dir := filepath.Dir(manifest)
		m, err := readManifest(dir)
		if err != nil {
			continue
		}
		result[slices.Index(result, manifest)] = dir + string(filepath.Separator)
		result = slices.DeleteFunc(result, func(path string) bool {
			name := pieceEnding.ReplaceAllString(strings.TrimSuffix(filepath.Base(path), ".gz"), "$1")
			isOwn := name == sparedName || name == noteName || slices.ContainsFunc(m.allFiles(), func(f File) bool { return f.Name == name })
			return isOwn && filepath.Dir(path) == dir && !isFolder(path)
		})
	}
	return result
}

// noteDistantTimes adds a note if the inputs that a search has found, at least one, may be several states of one server.
func (f *Finder) noteDistantTimes(found Inputs) {
	byTime := func(a, b Input) int { return a.Saved.Compare(b.Saved) }
	oldest, newest := slices.MinFunc(found, byTime), slices.MaxFunc(found, byTime)
	if newest.Saved.Sub(oldest.Saved) >= time.Hour {
		f.skipped.add(false, "%s of %s UTC is merged with %s of %s UTC. If both are from one server, deleted keys return: name only one.",
			oldest.Path, oldest.Saved.UTC().Format(time.DateTime), newest.Path, newest.Saved.UTC().Format(time.DateTime))
	}
}

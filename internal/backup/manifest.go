// Package backup saves the nodes of a durable pool as RDB files, and offers such files to a running Ringmain, which copies their keys
// into a pool. It decodes no keys itself: local servers do that. The counters of quorums have files of their own. DESIGN.md has the reasons.
package backup

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"ringmain/internal/state"
)

const (
	// ManifestName is the file that makes a folder a complete backup.
	ManifestName = "manifest.json"
	// unfinished ends the names of all files until the backup is complete.
	unfinished = ".unfinished"
	// manifestFormat only grows if an earlier release would misread a backup. Releases ignore the fields that they do not know.
	manifestFormat = 1
	// countersFormat is that of a backup without a pool.
	countersFormat = 2
	// maxManifest limits a manifest, in bytes.
	maxManifest = 4 << 20
)

// Manifest describes a backup.
type Manifest struct {
	Format int `json:"format"`
	// Ringmain is the version that has made it.
	Ringmain string `json:"ringmain"`
	// Pool is "" if the backup only has counters.
	Pool string `json:"pool"`
	// PoolID is the id in the pool's markers. Series is nil unless a Series has made the backup. A backup of 0.5.0 has neither.
	PoolID string       `json:"pool_id,omitempty"`
	Series *SeriesEntry `json:"series,omitempty"`
	// Began is a time before all snapshots. The backup has each write that was acknowledged by then.
	Began time.Time `json:"began"`
	Files []File    `json:"files"`
	// Quorums has those whose counters are saved, and QuorumsMissed those that could not be read.
	Quorums       []SavedQuorum  `json:"quorums,omitempty"`
	QuorumsMissed []MissedQuorum `json:"quorums_missed,omitempty"`
	// QuorumsLeftOut has the names of the other quorums in the configuration.
	QuorumsLeftOut []string `json:"quorums_left_out,omitempty"`
	// Layout and Settings tell how to build the pool again. No restore depends on them, and backups up to 0.6.0 have neither.
	Layout   *state.Layout `json:"layout,omitempty"`
	Settings *Settings     `json:"settings,omitempty"`
}

// Keys returns the sum of the files' keys.
func (m *Manifest) Keys() (keys int64) {
	for _, f := range m.Files {
		keys += f.Keys
	}
	return keys
}

// allFiles returns those of the nodes and of the quorums.
func (m *Manifest) allFiles() []File {
	files := slices.Clone(m.Files)
	for _, q := range m.Quorums {
		files = append(files, q.file())
	}
	return files
}

// File describes the snapshot of a node.
type File struct {
	// Name has no folder.
	Name string `json:"name"`
	Node string `json:"node"`
	// Address and Server are those of the node's primary. Server is a release, such as "redis 7.0.15".
	Address string `json:"address"`
	Server  string `json:"server"`
	// Keys is the number of clients' keys shortly before the snapshot.
	Keys int64 `json:"keys"`
	// MaxMemory is the primary's maxmemory in bytes, or 0. It is nil in a backup of 0.5.0.
	MaxMemory *int64 `json:"maxmemory,omitempty"`
	// EmptiedAt is when the node has last come back without its keys, if it has.
	EmptiedAt time.Time `json:"emptied_at,omitzero"`
	// MayHaveStrays is set unless all keys belonged to the node, so that no other file has them.
	MayHaveStrays bool   `json:"may_have_strays,omitempty"`
	Bytes         int64  `json:"bytes"`
	SHA256        string `json:"sha256"`
	// Pieces is the number of files into which an archive has split it, or 0. pieceName has their names.
	Pieces int `json:"pieces,omitempty"`
}

// encode returns the contents of the manifest's file.
func (m *Manifest) encode() ([]byte, error) {
	text, err := json.MarshalIndent(m, "", "  ")
	return append(text, '\n'), err
}

var (
	fileName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}\.rdb$`)
	digest   = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// readManifest returns the manifest of a folder. The error wraps fs.ErrNotExist if there is none.
func readManifest(dir string) (*Manifest, error) {
	path := filepath.Join(dir, ManifestName)
	file, _, err := openRegular(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.LimitReader(file, maxManifest))
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(text)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return m, nil
}

// parseManifest returns errors that lack their subject.
func parseManifest(text []byte) (*Manifest, error) {
	const advice = "use another copy of the backup, or move the manifest away and name the .rdb files"
	var m Manifest
	err := json.Unmarshal(text, &m)
	switch {
	case m.Format > countersFormat:
		return nil, fmt.Errorf("is too new, with format %d from Ringmain %.40q: restore it with that version or a later one", m.Format, m.Ringmain)
	case err != nil:
		return nil, fmt.Errorf("is damaged (%w): %s", err, advice)
	case m.Format < 1 || len(m.Files)+len(m.Quorums) == 0:
		return nil, fmt.Errorf("is not the manifest of a backup: %s", advice)
	}
	seen := map[string]bool{}
	for i, f := range m.Files {
		if !fileName.MatchString(f.Name) || !digest.MatchString(f.SHA256) || f.Bytes <= 0 || seen[f.Name] {
			return nil, fmt.Errorf("is damaged in entry %d of its files: %s", i+1, advice)
		}
		seen[f.Name] = true
	}
	if i := slices.IndexFunc(m.Quorums, func(q SavedQuorum) bool { return !q.isValid() }); i >= 0 {
		return nil, fmt.Errorf("is damaged in entry %d of its quorums: %s", i+1, advice)
	}
	return &m, nil
}

// openRegular opens a file, but no pipe or device, which could block or never end.
func openRegular(path string) (*os.File, os.FileInfo, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%s is not a regular file: name a folder or a file, or - to read a pipe on standard input", path)
	}
	file, err := os.Open(path)
	return file, info, err
}

// Command rename gives Ringmain's module another path, in the repository around the working directory:
//
//	go run -C .ci/tools ./rename example.org/owner/ringmain
//
// It rewrites the go.mod files, the imports, each constant called module, and the function names in default.pgo. Scripts read the
// path from go.mod.
package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"go/format"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run -C .ci/tools ./rename PATH")
		os.Exit(2)
	}
	if err := rename(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "rename:", err)
		os.Exit(1)
	}
}

// rename writes nothing unless it can rewrite all files.
func rename(to string) error {
	if err := module.CheckPath(to); err != nil {
		return fmt.Errorf("%w: use a path like example.org/owner/ringmain", err)
	}
	if path.Base(to) != "ringmain" {
		return fmt.Errorf("go install would call the program %s: end the path with /ringmain", path.Base(to))
	}
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return fmt.Errorf("git finds no repository: run this in a clone (%w)", err)
	}
	if err := os.Chdir(strings.TrimSpace(string(root))); err != nil {
		return err
	}
	listed, err := exec.Command("git", "ls-files", "-z", "--", "*.go", "*go.mod", "default.pgo").Output()
	if err != nil {
		return fmt.Errorf("git ls-files: %w", err)
	}
	names := strings.Split(strings.TrimSuffix(string(listed), "\x00"), "\x00")
	goMod, err := os.ReadFile("go.mod")
	if err != nil {
		return err
	}
	r := newRenaming(modfile.ModulePath(goMod), to, names)
	changed := map[string][]byte{}
	for _, name := range names {
		before, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		after, err := r.file(name, before)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if !bytes.Equal(before, after) {
			changed[name] = after
		}
	}
	for name, data := range changed {
		if err := os.WriteFile(name, data, 0o644); err != nil {
			return err
		}
	}
	fmt.Printf("%s is now %s, in %d files\n", r.from, to, len(changed))
	return nil
}

// renaming has the patterns for each kind of file. Their first group precedes the old path, and their second follows it.
type renaming struct {
	from, to              string
	source, goMod, symbol *regexp.Regexp
}

func newRenaming(from, to string, files []string) renaming {
	// Keys in etcd and annotations also begin with "ringmain/", so a folder with Go code must follow.
	var folders []string
	for _, name := range files {
		if folder, _, nested := strings.Cut(name, "/"); nested && !slices.Contains(folders, regexp.QuoteMeta(folder)) {
			folders = append(folders, regexp.QuoteMeta(folder))
		}
	}
	old := regexp.QuoteMeta(from)
	return renaming{
		from: from, to: to,
		source: regexp.MustCompile(`(")` + old + `(/(?:` + strings.Join(folders, "|") + `)[/"])`),
		goMod:  regexp.MustCompile(`(?m)(^module |^replace |^\t)` + old + `([/ \n])`),
		symbol: regexp.MustCompile(`(^|[^\w/]|go\.shape\.|\.\.\.)` + old + `(/)`), // also within the type arguments of a name
	}
}

func (r renaming) replace(pattern *regexp.Regexp, text []byte) []byte {
	return pattern.ReplaceAll(text, []byte("${1}"+r.to+"${2}"))
}

func (r renaming) file(name string, data []byte) ([]byte, error) {
	switch path.Ext(name) {
	case ".pgo":
		return r.profile(data)
	case ".mod":
		file, err := modfile.Parse(name, r.replace(r.goMod, data), nil)
		if err != nil {
			return nil, err
		}
		file.SortBlocks()
		return file.Format()
	}
	const constant = "const module = %q"
	text := bytes.ReplaceAll(r.replace(r.source, data), fmt.Appendf(nil, constant, r.from), fmt.Appendf(nil, constant, r.to))
	if bytes.Equal(text, data) {
		return data, nil
	}
	return format.Source(text) // sorts the imports
}

// profile rewrites the string table of a pprof profile. The compiler ignores, without a warning, the samples of functions that it
// does not find by name.
func (r renaming) profile(compressed []byte) ([]byte, error) {
	const number, sized, stringTable = 0, 2, 6 // two wire types of Protocol Buffers, and a field of the profile
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	in, err := io.ReadAll(reader)
	if err != nil {
		return nil, err
	}
	var out []byte
	for rest := bytes.NewBuffer(in); rest.Len() > 0; {
		tag, tagErr := binary.ReadUvarint(rest)
		value, valueErr := binary.ReadUvarint(rest)
		if tagErr != nil || valueErr != nil || tag&7 != number && (tag&7 != sized || value > uint64(rest.Len())) {
			return nil, errors.New("this is no profile: run make profile")
		}
		var content []byte
		if tag&7 == sized {
			if content = rest.Next(int(value)); tag>>3 == stringTable {
				content = r.replace(r.symbol, content)
			}
			value = uint64(len(content))
		}
		out = append(binary.AppendUvarint(binary.AppendUvarint(out, tag), value), content...)
	}
	var result bytes.Buffer
	writer := gzip.NewWriter(&result)
	_, _ = writer.Write(out) // Close reports its error
	err = writer.Close()
	return result.Bytes(), err
}

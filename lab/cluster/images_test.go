package cluster

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
)

// release050 is the commit of release 0.5.0.
const release050 = "0c6de66c"

// repository is that of all images that the tests load.
const repository = "localhost/ringmain-test"

// built is what the tests install.
type built struct {
	// These are the tags of the images with this program, with that of 0.5.0, and with the application.
	present, earlier, writer string
	earlierChart             string
}

// build makes the images, and loads them into the cluster, whose machines must have this one's architecture. RINGMAIN_PROGRAM can name
// the static program.
var build = sync.OnceValues(func() (b built, err error) {
	program, writer := os.Getenv("RINGMAIN_PROGRAM"), filepath.Join(scratch, "writer")
	earlier, err := filepath.Abs(filepath.Join(root, "tmp", "releases", release050))
	if err != nil {
		return b, err
	}
	commands := [][]string{
		{"env", "CGO_ENABLED=0", "GOOS=linux", "go", "build", "-o", writer, "./writer"},
		{root + "/scripts/build-release.sh", release050, earlier},
		{"git", "-C", root, "archive", "--output", scratch + "/earlier.tar", release050, "deploy"},
		{"tar", "--extract", "--file", scratch + "/earlier.tar", "--directory", scratch},
	}
	if program == "" {
		program = filepath.Join(scratch, "ringmain")
		commands = append(commands, []string{root + "/scripts/build.sh", program})
	}
	for _, command := range commands {
		if _, err := run(context.Background(), "", command[0], command[1:]...); err != nil {
			return b, err
		}
	}
	b.earlierChart = filepath.Join(scratch, "deploy", "helm", "ringmain")
	if b.present, err = load("ringmain", program); err != nil {
		return b, err
	}
	if b.earlier, err = load("ringmain", earlier); err != nil {
		return b, err
	}
	b.writer, err = load("writer", writer)
	return b, err
})

func (n *namespace) built() built {
	n.Helper()
	b, err := build()
	n.check("the images", err)
	return b
}

// load gives the cluster an image with nothing but a program at /NAME, and returns its tag. That depends on the program.
func load(name, path string) (tag string, _ error) {
	command := os.Getenv(loadVariable)
	if command == "" {
		return "", fmt.Errorf("%s is not set: see lab/README.md", loadVariable)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	layer, err := pack(map[string][]byte{name: program})
	if err != nil {
		return "", err
	}
	digest := sha256.Sum256(layer)
	tag = fmt.Sprintf("%x", digest[:6])
	image, err := pack(map[string][]byte{
		"layer.tar": layer,
		"config.json": fmt.Appendf(nil, `{"architecture": %q, "os": "linux", "config": {"User": "65532:65532", "Entrypoint": ["/%s"]},
			"rootfs": {"type": "layers", "diff_ids": ["sha256:%x"]}}`, runtime.GOARCH, name, digest),
		"manifest.json": fmt.Appendf(nil, `[{"Config": "config.json", "RepoTags": ["%s:%s"], "Layers": ["layer.tar"]}]`, repository, tag),
	})
	if err != nil {
		return "", err
	}
	archive := filepath.Join(scratch, tag+".tar")
	if err := os.WriteFile(archive, image, 0o644); err != nil {
		return "", err
	}
	_, err = run(context.Background(), "", "sh", "-c", command+` "$1"`, "sh", archive)
	return tag, err
}

// pack returns a tar archive of executable files.
func pack(files map[string][]byte) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(files[name]); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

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

// release080 is the commit of release 0.8.0.
const release080 = "f58220e2"

// repository is that of all images that the tests load.
const repository = "localhost/ringmain-test"

// These build an image when a test first needs it, load it into the cluster, and return its tag. The cluster's machines must have this
// one's architecture.
var (
	// presentImage has this program. RINGMAIN_PROGRAM can name a static one.
	presentImage = sync.OnceValues(func() (string, error) {
		if program := os.Getenv("RINGMAIN_PROGRAM"); program != "" {
			return load("ringmain", program)
		}
		program := filepath.Join(scratch, "ringmain")
		return buildAndLoad("ringmain", program, []string{root + "/scripts/build.sh", program})
	})
	// earlierImage has the program of 0.8.0. It also unpacks earlierChart.
	earlierImage = sync.OnceValues(func() (string, error) {
		program, err := filepath.Abs(filepath.Join(root, "tmp", "releases", release080))
		if err != nil {
			return "", err
		}
		return buildAndLoad("ringmain", program,
			[]string{root + "/scripts/build-release.sh", release080, program},
			[]string{"git", "-C", root, "archive", "--output", scratch + "/earlier.tar", release080, "deploy"},
			[]string{"tar", "--extract", "--file", scratch + "/earlier.tar", "--directory", scratch})
	})
	// writerImage has the application.
	writerImage = sync.OnceValues(func() (string, error) {
		program := filepath.Join(scratch, "writer")
		return buildAndLoad("writer", program, []string{"env", "CGO_ENABLED=0", "GOOS=linux", "go", "build", "-o", program, "./writer"})
	})
)

func earlierChart() string { return filepath.Join(scratch, "deploy", "helm", "ringmain") }

func (n *namespace) tagOf(image func() (string, error)) string {
	n.Helper()
	tag, err := image()
	n.check("the image", err)
	return tag
}

// buildAndLoad is load after the commands that make the program.
func buildAndLoad(name, path string, commands ...[]string) (tag string, _ error) {
	for _, command := range commands {
		if _, err := run(context.Background(), "", command[0], command[1:]...); err != nil {
			return "", err
		}
	}
	return load(name, path)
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

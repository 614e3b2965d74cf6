package deploy

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// version is the version of the image under test.
const version = "7.8.9-image"

// certificates is the file with this machine's CA certificates. The build copies it into the image.
const certificates = "/etc/ssl/certs/ca-certificates.crt"

// container is the image's configuration.
type container struct {
	User         string
	ExposedPorts map[string]struct{}
	Env          []string
	Entrypoint   []string
	Cmd          []string
	WorkingDir   string
	Volumes      map[string]struct{}
	Labels       map[string]string
	Healthcheck  struct {
		Test              []string
		Interval, Timeout time.Duration
		Retries           int
	}
}

// file is an entry of the image's file system.
type file struct {
	mode     int64
	uid, gid int
	modified time.Time
	data     []byte // nil for a directory
}

// unpacked is an image read from its archive.
type unpacked struct {
	names  []string
	config struct {
		Architecture, OS string
		Created          time.Time
		Config           container
	}
	files map[string]file
	said  string // output of the script that built it
}

// image builds the image once, as it is shipped. The flags for tests would leave libraries unoptimised, and so larger.
var image = sync.OnceValues(func() (*unpacked, error) {
	archive := filepath.Join(scratch, "ringmain.tar")
	out, err := makeImage(root, archive, "IMAGE=registry.example/ringmain:test")
	if err != nil {
		return nil, err
	}
	u, err := unpack(archive)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", archive, err)
	}
	u.said = out
	return u, nil
})

// makeImage builds the image of a source tree like `make image`, but installs no dependencies. It returns the script's output.
func makeImage(tree, archive string, env ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(tree, "scripts", "image.sh"), archive)
	cmd.Env, cmd.WaitDelay = append(os.Environ(), append(env, "VERSION="+version, "GOFLAGS=")...), time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("scripts/image.sh: %w\n%s", err, out)
	}
	return string(out), nil
}

func mustImage(t *testing.T) *unpacked {
	t.Helper()
	tier.Long(t)
	if os.Getuid() != 0 {
		t.Fatal("building and running the image needs root, for mount and chroot: `sudo make test-area AREA=deployment`")
	}
	u, err := image()
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// unpack reads an archive in the format of `docker save`.
func unpack(archive string) (*unpacked, error) {
	entries, err := untar(archive)
	if err != nil {
		return nil, err
	}
	var manifest []struct {
		Config   string
		RepoTags []string
		Layers   []string
	}
	if err := json.Unmarshal(entries["manifest.json"].data, &manifest); err != nil {
		return nil, fmt.Errorf("manifest.json: %w", err)
	}
	if len(manifest) != 1 || len(manifest[0].Layers) != 1 {
		return nil, fmt.Errorf("not one image of one layer: %+v", manifest)
	}
	u := &unpacked{names: manifest[0].RepoTags}
	if err := json.Unmarshal(entries[manifest[0].Config].data, &u.config); err != nil {
		return nil, fmt.Errorf("the configuration: %w", err)
	}
	layer := filepath.Join(scratch, "layer.tar")
	if err := os.WriteFile(layer, entries[manifest[0].Layers[0]].data, 0o600); err != nil {
		return nil, err
	}
	u.files, err = untar(layer)
	return u, err
}

// maxImage limits how much of an archive is read, in bytes.
const maxImage = 256 << 20

// untar reads the files and directories in an archive. Other entries, such as links, have no data and a negative
// mode.
func untar(archive string) (map[string]file, error) {
	f, err := os.Open(archive)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	files := map[string]file{}
	r := tar.NewReader(io.LimitReader(f, maxImage))
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		entry := file{mode: h.Mode, uid: h.Uid, gid: h.Gid, modified: h.ModTime}
		switch h.Typeflag {
		case tar.TypeReg:
			if entry.data, err = io.ReadAll(r); err != nil {
				return nil, err
			}
		case tar.TypeDir:
		default:
			entry.mode = -1
		}
		files[strings.TrimSuffix(h.Name, "/")] = entry
	}
}

func TestImageHoldsOnlyTheProgramTheCertificatesAndAFolderForData(t *testing.T) {
	u := mustImage(t)
	want := map[string]int64{"etc": 0o755, "etc/ssl": 0o755, "etc/ssl/certs": 0o755,
		"etc/ssl/certs/ca-certificates.crt": 0o644, "ringmain": 0o755, "data": 0o755,
		"licenses": 0o755, "licenses/LICENSE": 0o644, "licenses/" + thirdParty: 0o644, "licenses/CA-CERTIFICATES": 0o644}
	for name, f := range u.files {
		mode, ok := want[name]
		if !ok {
			t.Errorf("unexpected file %s", name)
			continue
		}
		delete(want, name)
		owner := 0
		if name == "data" {
			owner = 65532
		}
		if f.mode&0o7777 != mode || f.uid != owner || f.gid != owner {
			t.Errorf("%s has mode %o and belongs to %d:%d", name, f.mode, f.uid, f.gid)
		}
		if f.modified.Unix() != 0 {
			t.Errorf("%s has the time %v, which differs between builds", name, f.modified)
		}
	}
	if len(want) > 0 {
		t.Errorf("missing files: %v", want)
	}
	if string(u.files["etc/ssl/certs/ca-certificates.crt"].data) != read(t, certificates) {
		t.Error("the certificates are not those of this machine")
	}
	if size := len(u.files["ringmain"].data); size < 1<<20 || size > 36<<20 {
		t.Errorf("the program has %d bytes", size)
	}
}

func TestImageRunsTheProgramAsNobodyWithAHealthCheck(t *testing.T) {
	u := mustImage(t)
	c := u.config.Config
	for what, pair := range map[string][2]any{
		"names":          {u.names, []string{"registry.example/ringmain:test"}},
		"OS":             {u.config.OS, "linux"},
		"creation":       {u.config.Created.Unix(), int64(0)},
		"user":           {c.User, "65532:65532"},
		"entry point":    {c.Entrypoint, []string{"/ringmain"}},
		"arguments":      {c.Cmd, []string{"serve", "--config", "/etc/ringmain/config.yaml"}},
		"health check":   {c.Healthcheck.Test, []string{"CMD", "/ringmain", "probe", "live", "--config", "/etc/ringmain/config.yaml"}},
		"health seconds": {c.Healthcheck.Timeout, 3 * time.Second},
		"version":        {c.Labels["org.opencontainers.image.version"], version},
		"volumes":        {len(c.Volumes), 0},
	} {
		if fmt.Sprint(pair[0]) != fmt.Sprint(pair[1]) {
			t.Errorf("%s: %v, want %v", what, pair[0], pair[1])
		}
	}
	if !strings.HasPrefix(u.said, "registry.example/ringmain:test, version "+version+" for linux/") || !strings.Contains(u.said, " MB in ") {
		t.Errorf("make image says %q", u.said)
	}
}

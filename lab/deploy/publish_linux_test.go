package deploy

import (
	"cmp"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/testkit/tier"
)

const forgeUser, forgeToken = "Someone", "a-token"

// commitAll commits the files of a folder, and moves the tags there.
func commitAll(t *testing.T, dir string, tags ...string) {
	t.Helper()
	must(t, "bash", append([]string{"-euc", `cd "$1"; git init -q; git add .
git -c user.name=x -c user.email=x@example.com commit -qm change --allow-empty
for tag in "${@:2}"; do git tag -f "$tag"; done`, "bash", dir}, tags...)...)
}

// copyRepository copies all files that git does not ignore into a new folder, and returns it.
func copyRepository(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	must(t, "bash", "-o", "pipefail", "-euc", `cd "$1"; git -c safe.directory='*' ls-files -z --cached --others --exclude-standard |
tar -c --null --ignore-failed-read -T - | tar -x --no-same-owner -C "$2"`, "bash", root, dir)
	return dir
}

// edit replaces the first occurrence of a text in a file.
func edit(t *testing.T, file, old, replacement string) {
	t.Helper()
	write(t, file, strings.Replace(read(t, file), old, replacement, 1))
}

func TestReleaseRefusesATagThatDiffersFromTheTree(t *testing.T) {
	const source, chart = "internal/app/version.go", "deploy/helm/ringmain/Chart.yaml"
	dir, number := copyFiles(t, "scripts/release.sh", source, chart), releaseNumber(t)
	tag, changelog := "v"+number, filepath.Join(dir, "CHANGELOG.md")
	expect := func(step, tag, want string) {
		t.Helper()
		out, err := command(t, []string{"GITHUB_API_URL="}, filepath.Join(dir, "scripts/release.sh"), step, tag)
		if (err != nil) != (want != "") || !strings.Contains(out, want) {
			t.Errorf("%s %s: %q (%v), want %q", step, tag, out, err, want)
		}
	}
	write(t, changelog, "# Changelog\n\n## "+number+" (in progress)\n")
	commitAll(t, dir, tag, tag+"-rc.1", "v99.0.0")
	expect("check", tag+"-rc.1", "")
	expect("check", tag, "CHANGELOG.md begins with")
	expect("check", "v99.0.0", source+" has "+number)
	expect("check", "v98.0.0", "lacks the tag")
	expect("check", tag+" or so", "must look like")
	edit(t, changelog, " (in progress)", "")
	expect("check", tag, "the tree differs from "+tag+": commit")
	commitAll(t, dir)
	expect("check", tag, "git tag -f "+tag)
	commitAll(t, dir, tag)
	expect("check", tag, "")
	expect("publish", tag, "GITHUB_API_URL is not set")
	edit(t, filepath.Join(dir, chart), `appVersion: "`, `appVersion: "1`)
	commitAll(t, dir, tag)
	expect("build", tag, chart+" differs")
}

// forgeRelease is a release in GitHub's API.
type forgeRelease struct {
	ID         int    `json:"id"`
	Tag        string `json:"tag_name"`
	Body       string `json:"body"`
	Draft      bool   `json:"draft"`
	Prerelease bool   `json:"prerelease"`
	MakeLatest string `json:"make_latest"`
	UploadURL  string `json:"upload_url"`
	folder     string // has its files
}

// forge stands in for GitHub's releases, and puts a login in front of a real registry.
type forge struct {
	t        *testing.T
	mu       sync.Mutex
	releases []*forgeRelease // the newest first
	lastID   int
	failing  string // requests fail if their method and URI contain this
}

func (f *forge) failAt(request string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failing = request
}

// only returns the one release of a tag.
func (f *forge) only(tag string) forgeRelease {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	found := slices.DeleteFunc(slices.Clone(f.releases), func(r *forgeRelease) bool { return r.Tag != tag })
	if len(found) != 1 {
		f.t.Fatalf("%s has %d releases", tag, len(found))
	}
	return *found[0]
}

func (f *forge) serveReleases(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	id, _ := strconv.Atoi(r.PathValue("id")) // 0 for the list
	at := slices.IndexFunc(f.releases, func(r *forgeRelease) bool { return r.ID == id })
	var reply any
	var err error
	switch {
	case r.Header.Get("Authorization") != "Bearer "+forgeToken, f.failing != "" && strings.Contains(r.Method+" "+r.RequestURI, f.failing):
		err = errors.New("not now")
	case r.Method == http.MethodGet: // one release on each page
		page, _ := strconv.Atoi(r.FormValue("page"))
		reply = append([]*forgeRelease{}, f.releases[min(page-1, len(f.releases)):min(page, len(f.releases))]...)
	case id == 0:
		f.lastID++
		made := &forgeRelease{ID: f.lastID, folder: f.t.TempDir(), UploadURL: fmt.Sprintf("https://%s%s/%d{?name,label}", r.Host, r.URL.Path, f.lastID)}
		f.releases, reply, err = slices.Insert(f.releases, 0, made), made, json.NewDecoder(r.Body).Decode(made)
	case at < 0 || !f.releases[at].Draft:
		err = fmt.Errorf("%d is no draft", id)
	case r.Method == http.MethodDelete:
		f.releases = slices.Delete(f.releases, at, at+1)
		return
	case r.Method == http.MethodPatch:
		err = json.NewDecoder(r.Body).Decode(f.releases[at])
	default:
		var data []byte
		if data, err = io.ReadAll(r.Body); err == nil {
			name := strings.NewReplacer("~", ".", " ", ".").Replace(r.URL.Query().Get("name"))
			err = os.WriteFile(filepath.Join(f.releases[at].folder, filepath.Base(name)), data, 0o644)
		}
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	_ = json.NewEncoder(w).Encode(reply) // the script notices
}

// startForge returns the address of the API and the registry, and the variables with which clients trust it.
func startForge(t *testing.T) (f *forge, addr string, env []string) {
	t.Helper()
	dir, registry := t.TempDir(), "127.0.0.1:"+freePorts(t, 1)[0]
	write(t, filepath.Join(dir, "config.yaml"),
		fmt.Sprintf("version: 0.1\nstorage: {filesystem: {rootdirectory: %q}}\nhttp: {addr: %q, relativeurls: true}\n", dir, registry))
	daemon(t, "docker-registry", "serve", filepath.Join(dir, "config.yaml"))
	until(t, "the registry answers", func() error { return get(registry, "/v2/", nil) })

	f = &forge{t: t}
	mux, proxy := http.NewServeMux(), httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: registry})
	mux.HandleFunc("/repos/Some-One/Ringmain/releases", f.serveReleases)
	mux.HandleFunc("/repos/Some-One/Ringmain/releases/{id}", f.serveReleases)
	mux.HandleFunc("/v2/", func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != forgeUser || password != forgeToken {
			w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
			http.Error(w, "log in", http.StatusUnauthorized)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	authority := filepath.Join(dir, "ca.crt")
	write(t, authority, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	return f, server.Listener.Addr().String(), []string{"SSL_CERT_FILE=" + authority, "CURL_CA_BUNDLE=" + authority, "no_proxy=127.0.0.1"}
}

// With PLATFORMS, it also builds for macOS.
func TestTagPublishesFilesOneImageAndTheChart(t *testing.T) {
	tier.Variant(t, "builds for each architecture")
	f, addr, env := startForge(t)
	dir, number := copyRepository(t), releaseNumber(t)
	tag, candidate, image := "v"+number, "v"+number+"-rc.1", addr+"/some-one/ringmain"
	env = append(env, "GOFLAGS=", "PLATFORMS="+cmp.Or(os.Getenv("PLATFORMS"), "linux/amd64 linux/arm64"), "REGISTRY="+addr,
		"GITHUB_SERVER_URL=https://"+addr, "GITHUB_API_URL=https://"+addr, "GITHUB_REPOSITORY=Some-One/Ringmain",
		"GITHUB_ACTOR="+forgeUser, "GITHUB_TOKEN="+forgeToken)
	release := func(step, tag, want string, more ...string) {
		t.Helper()
		// Cross-builds with an empty cache can outlast the timeout of command.
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "scripts/release.sh"), step, tag)
		cmd.Env = slices.Concat(os.Environ(), env, more)
		out, err := cmd.CombinedOutput()
		if t.Logf("%s %s:\n%s", step, tag, out); (err != nil) != strings.HasPrefix(want, "release: ") || !strings.Contains(string(out), want) {
			t.Fatalf("the result is %v, want %q", err, want)
		}
	}
	pull := func(tag, architecture string) (*unpacked, error) {
		work := t.TempDir()
		if _, err := command(t, env, "bash", "-euc", `buildah=(buildah --root "$1/store" --runroot "$1/run" --storage-driver vfs)
id=$("${buildah[@]}" pull --quiet --creds "$2" --arch "$3" "docker://$4")
"${buildah[@]}" push --quiet "$id" "docker-archive:$1/image.tar"`, "bash", work, forgeUser+":"+forgeToken, architecture, image+":"+tag); err != nil {
			return nil, err
		}
		return unpack(filepath.Join(work, "image.tar"))
	}
	checkFiles := func(tag string, prerelease bool) forgeRelease {
		t.Helper()
		r := f.only(tag)
		if r.Draft || r.Prerelease != prerelease || r.MakeLatest != strconv.FormatBool(!prerelease) || !strings.Contains(r.Body, image+":"+tag[1:]) {
			t.Errorf("the release is %.300v", r)
		}
		files, _ := filepath.Glob(filepath.Join(r.folder, "ringmain*")) // the pattern is valid
		if said := must(t, "sh", "-c", `cd "$1" && sha256sum --check SHA256SUMS`, "sh", r.folder); len(files) < 9 || strings.Count(said, ": OK\n") != len(files) {
			t.Errorf("the files are %q, and the checksums:\n%s", files, said)
		}
		return r
	}

	commitAll(t, dir, candidate)
	release("publish", candidate, "release: dist/ringmain-"+candidate[1:]+".tgz is missing")
	release("build", candidate, "SHA256SUMS")
	release("push", candidate, "release: dist/ringmain-"+candidate[1:]+".tgz does not use", "GITHUB_REPOSITORY=another/one")
	release("publish", candidate, "published https://"+addr+"/Some-One/Ringmain/")
	checkFiles(candidate, true)
	if _, err := pull("latest", "amd64"); err == nil || !strings.Contains(err.Error(), "manifest unknown") {
		t.Errorf("latest after a prerelease: %v", err)
	}

	edit(t, filepath.Join(dir, "CHANGELOG.md"), "## "+number+" (in progress)", "## "+number)
	commitAll(t, dir, tag)
	release("build", tag, "SHA256SUMS")
	must(t, "git", "-C", dir, "tag", "v99.0.0")
	release("push", tag, "pushed "+image+":"+number)
	if _, err := pull("latest", "amd64"); err == nil || !strings.Contains(err.Error(), "manifest unknown") {
		t.Errorf("latest after the fix of an earlier release: %v", err)
	}
	must(t, "git", "-C", dir, "tag", "--delete", "v99.0.0")
	for failing, want := range map[string]string{"arm64.deb": "release: POST", "PATCH": "release: PATCH", "page=2": "release: GET"} {
		f.failAt(failing)
		release("publish", tag, want)
	}
	f.failAt("")
	release("publish", tag, "pushed "+image+":latest")
	release("publish", tag, "published already")
	published := checkFiles(tag, false)

	archives, _ := filepath.Glob(filepath.Join(published.folder, "*.tar.gz")) // the pattern is valid
	for _, archive := range archives {
		out := t.TempDir()
		must(t, "tar", "-xf", archive, "-C", out, "--strip-components=1")
		checkLicences(t, filepath.Base(archive), []byte(read(t, out, "ringmain")), read(t, out, thirdParty))
	}
	for _, name := range []string{number, "latest"} {
		for architecture, machine := range map[string]byte{"amd64": 62, "arm64": 183} { // as in the header of an ELF file
			u, err := pull(name, architecture)
			if err != nil {
				t.Fatal(err)
			}
			c, program := u.config.Config, u.files["ringmain"].data
			if u.config.Architecture != architecture || program[18] != machine || len(c.Healthcheck.Test) == 0 ||
				c.Labels["org.opencontainers.image.source"] != "https://"+addr+"/Some-One/Ringmain" {
				t.Errorf("%s for %s is %+v, with the files %q", name, architecture, u.config, slices.Sorted(maps.Keys(u.files)))
			}
			checkLicences(t, "the image for "+architecture, program, string(u.files["licenses/"+thirdParty].data))
			if architecture == runtime.GOARCH {
				path := filepath.Join(t.TempDir(), "ringmain")
				if err := os.WriteFile(path, program, 0o755); err != nil {
					t.Fatal(err)
				}
				isolated(t, `"$1" version | grep "^ringmain $2 " && cd "${1%/*}" && ping "$1"`, path, number)
			}
		}
	}

	pulled := t.TempDir()
	cmd := helmCommand(t, "", "pull", "oci://"+image+"/charts/ringmain", "--version", number, "--destination", pulled, "--username", forgeUser, "--password", forgeToken)
	cmd.Env = append(cmd.Env, env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("helm pull: %v\n%s", err, out)
	}
	if out, err := helm(t, "", "template", "ringmain", only(t, pulled, "*.tgz")); err != nil ||
		!strings.Contains(out, `image: "`+image+":"+number+`"`) || strings.Contains(out, "localhost/ringmain") {
		t.Errorf("the chart does not use the published image (%v):\n%s", err, out)
	}

	commitAll(t, dir, tag)
	release("publish", tag, "release: dist/ is from another commit")
	write(t, only(t, dir, "dist", "*_amd64.deb"), "damaged")
	release("publish", tag, "release: dist/ differs from its SHA256SUMS")
}

func TestModuleWithAPublicPathKeepsItsProfileAndVersion(t *testing.T) {
	tier.Variant(t, "compiles everything again")
	const public = "example.org/x/ringmain"
	dir := copyRepository(t)
	commitAll(t, dir)
	before := strings.TrimSpace(must(t, "go", "list", "-C", dir, "-m"))
	samples := func() string { return must(t, "go", "tool", "pprof", "-raw", filepath.Join(dir, "default.pgo")) }
	want := strings.ReplaceAll(samples(), before+"/", public+"/")
	must(t, "go", "run", "-C", filepath.Join(dir, ".ci/tools"), "./rename", public)
	if got := samples(); got != want || !strings.Contains(got, " "+public+"/proxy.") {
		t.Error("the profile differs in more than the path")
	}
	out := must(t, "bash", "-euc", `cd "$1"
for module in . lab .ci/tools; do go list -C $module -test -deps ./... >/dev/null; done
[ -z "$(gofmt -l .)" ]
VERSION=1.2.3 scripts/build.sh tmp/ringmain && tmp/ringmain version
go test . ./internal/arch ./internal/testkit/tier/list`, "bash", dir)
	if !strings.Contains(out, "ringmain 1.2.3 ") {
		t.Errorf("the program lacks its version:\n%s", out)
	}
}

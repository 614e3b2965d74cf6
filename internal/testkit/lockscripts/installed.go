package lockscripts

import (
	"crypto/sha1"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Original is a script as its library sends it.
type Original struct{ Library, Digest, Text string }

// library names the scripts in the source of a library that scripts/deps.sh installs.
type library struct {
	name string
	// files is a glob: within the Go module if there is one, and otherwise absolute or within the folder node_modules.
	module, files string
	digests       []string
}

var libraries = []library{
	{"Laravel", "", "/usr/share/php/Illuminate/Cache/*.php", []string{
		"a08c9c69b7c07ae2485190873b90d128a23e502d", "647c65a442733a1aa440f99908d249d13b4d6c4a",
	}},
	{"php-lock", "", "/usr/share/php/Malkusch/Lock/classes/mutex/RedisMutex.php", []string{
		"a3c474d56e072c9dde09ba0b8a0018a026cdff7f",
	}},
	{"redis-py", "", "/usr/lib/python3/dist-packages/redis/lock.py", []string{
		"c3f8721cbb97f72bc19e972846bd7aaf91901658", "a4e8783852e6b949f9ef3a97212805108459a890", "1cac51482acf5858da00f6d685d68f886cd6b6b2",
	}},
	{"redis-semaphore", "", "redis-semaphore/lib/mutex/*.js", []string{
		"594683e49a64ebaf975caf5f8079a1d097c438f1", "7157921a7cc7cfba979acf6d63f073151df17d12",
	}},
	{"redlock 4", "", "redlock-4/redlock.js", []string{
		"e5a322e2634ef59a516e8ea150cb085afafee684", "0f0f23b9048b36752b5be114f357ba083449f908", "ce46f80993d5dac20dd066eb301a4e37994bdbed",
	}},
	{"redlock 5", "", "redlock-5/dist/cjs/index.js", []string{
		"96da70f7716f27d278a5218544df37fd8b0a5e4c", "aed6f382e410db8ba7926d4e5e9aab410bf2a78a", "e4612211c9f8f51c257e26e056b0a654b3187242",
	}},
	{"@sesamecare-oss/redlock", "", "@sesamecare-oss/redlock/build/scripts.js", []string{
		"df51f6837dcfe303d334e6abea9aeae192bab216", "820e9778d2b6733e9ed771e4be90ae73a95a6f3b", "1b77b94aa78451d55dfa97e18819bfbfc596cb5b",
	}},
	{"bsm/redislock", "github.com/bsm/redislock", "*.lua", []string{
		"eb0c00d98f6f33b4262419a509002884540f30be", "5a22d7e8431313862816d4416b5e46dd70fc340d", "9470c810040e272ee6c579d8d4331aaf6332a7b1",
		"66e1084c2d842a7e8c271925aae90219fac4e129",
	}},
	{"redsync", "github.com/go-redsync/redsync/v4", "scripts.go", []string{
		"e950836ed1e694540c503ef9972b8de518044d3b", "b6b55c439e02c6f52ffb8be7ec8c0d0ac816ea79", "d75bb8b5bd13532ddedd17762e772346e39b321e",
	}},
	{"rueidislock", "github.com/redis/rueidis", "rueidislock/lock.go", []string{
		"9eb62214c9af87ae5f9a9f12bb4520281c0d2ae1", "852ba6ec6104340ced36643283c856d4698569e4", "fa3d1aaa7e4145457755016a3d5daf72fa7a11bf",
		"3875d208d9e377969d2022550302cc83ad17b584", "4384ed08baff4dd7071b6c78c516a2fded4ee3e7", "c10e8119872659b926e8e28002d9b7fccbf15617",
	}},
}

// Installed returns the scripts of the installed libraries. It fails the test if one is missing, so the test must call tier.All.
func Installed(t testing.TB) (all []Original) {
	t.Helper()
	root := goList(t, ".", "ringmain")
	for _, l := range libraries {
		glob := l.files
		if l.module != "" {
			glob = filepath.Join(goList(t, filepath.Join(root, "lab"), l.module), glob)
		} else if !filepath.IsAbs(glob) {
			glob = filepath.Join(root, "integration/clients/node/node_modules", glob)
		}
		files, _ := filepath.Glob(glob) // the pattern is valid
		texts := map[string]string{}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, text := range Literals(string(source)) {
				texts[Digest(text)] = text
			}
		}
		for _, digest := range l.digests {
			if texts[digest] == "" {
				t.Fatalf("%s has no script %s of %s: run `make deps`", glob, digest, l.name)
			}
			all = append(all, Original{l.name, digest, texts[digest]})
		}
	}
	return all
}

// goList returns the folder of a Go module that the module in dir uses.
func goList(t testing.TB, dir, module string) string {
	t.Helper()
	list := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", module)
	list.Dir = dir
	out, err := list.Output()
	folder := strings.TrimSpace(string(out))
	if err != nil || folder == "" {
		t.Fatalf("the module %s is not installed (%v): run `make deps`", module, err)
	}
	return folder
}

// Digest returns the SHA-1 of a script, as in EVALSHA.
func Digest(text string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(text))) }

var (
	hereDocument = regexp.MustCompile(`(?s)<<[<~]'?LUA'?\n(.*?)\n *LUA`)
	placeholder  = regexp.MustCompile(`\$\{\w+\}`)
)

// Literals returns whatever may be a script in a source file of any language: the whole file, and each text between two equal quotes
// that mentions KEYS. A placeholder of JavaScript is filled with each other text that could be meant.
func Literals(source string) (texts []string) {
	pieces := []string{source}
	for _, quote := range []string{"`", `"""`, `"`, "'"} {
		pieces = append(pieces, strings.Split(source, quote)...)
	}
	for _, match := range hereDocument.FindAllStringSubmatch(source, -1) {
		pieces = append(pieces, match[1])
	}
	for _, piece := range pieces {
		if !strings.Contains(piece, "KEYS") {
			continue
		}
		texts = append(texts, piece)
		if !placeholder.MatchString(piece) || strings.Contains(piece, "`") {
			continue
		}
		for other := range strings.SplitSeq(source, "`") {
			texts = append(texts, placeholder.ReplaceAllLiteralString(piece, other))
		}
	}
	return texts
}

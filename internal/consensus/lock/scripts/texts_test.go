package scripts

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/lockscripts"
	"ringmain/internal/testkit/tier"
)

// sample is a script and the id of its entry.
type sample struct{ id, text string }

// madeUp has scripts that use all the syntax of the known ones, with their fingerprints. If one of these changes, those in known.txt
// are void, and most of their scripts are not at hand.
var madeUp = []struct{ form, text string }{
	{"95a364ed8e1b3dc6aa7980bc63054480", `local seats, guest = KEYS[1], ARGV[1] -- only names
		local taken = redis.pcall("scard", seats);
		if (taken < tonumber(ARGV[2])) then redis.call('sadd', seats, guest) return true
		elseif ((redis.call('sismember', seats, guest) ~= 0)) then return redis.status_reply('seated')
		else return nil end`},
	{"7be8806e796beaf14b41b4ee803ed1aa", `local total = 0
		for n, shelf in ipairs(KEYS) do
			local stock = server.call('llen', shelf)
			if not stock or (stock > 9 and n == 1) then return {-1, n, KEYS[n]} end
			total = total + stock - 1
		end
		for _, shelf in ipairs(KEYS) do redis.call("ltrim", shelf, 0, total) end
		return #KEYS`},
	{"6db81bf42eb913e99e498d6a6e5c002f", `local function stamp(day) --[[ of a page ]] return string.sub(day, 1, 7) end
		local function limit()
			local most = tonumber(ARGV[#ARGV])
			return (most > 0) and most or false
		end
		local pages = {}
		for at = 1, #KEYS do table.insert(pages, stamp(ARGV[at])) end
		if limit() == false then return redis.error_reply("no limit") end
		return redis.call('rpush', KEYS[1], unpack(pages))`},
	{"98aabd602f184cd35a9d8787665f24e7", `local price
		if (redis.call("type", KEYS[2]) == 'none') or (ARGV[3] == "new") then price = ARGV[2] end
		redis.call('Set', KEYS[1], price, 'xx', "pxat", ARGV[4]); redis.call('set', KEYS[2], 'sold', 'Nx', 'px', 5)
		return redis.call('set', KEYS[3], ARGV[1], 'ex', 1) ~= nil`},
}

// madeUpSamples returns the scripts of madeUp, which are known until the test ends.
func madeUpSamples(t testing.TB) (all []sample) {
	for _, s := range madeUp {
		byForm[s.form] = &Entry{id: "made up/" + s.form}
		t.Cleanup(func() { delete(byForm, s.form) })
		all = append(all, sample{byForm[s.form].id, s.text})
	}
	return all
}

// installedSamples returns the scripts of the installed libraries.
func installedSamples(t testing.TB) (all []sample) {
	t.Helper()
	for _, o := range lockscripts.Installed(t) {
		entry, ok := BySHA(o.Digest)
		if !ok {
			t.Fatalf("%s of %s is not in known.txt", o.Digest, o.Library)
		}
		all = append(all, sample{entry.id, o.Text})
	}
	return all
}

// samples returns those that the tier provides.
func samples(t testing.TB) []sample {
	if tier.IsAll() {
		return append(madeUpSamples(t), installedSamples(t)...)
	}
	return madeUpSamples(t)
}

func read(t testing.TB, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestNormalFormsKeepTheirFingerprints(t *testing.T) {
	for _, s := range madeUp {
		if form, err := fingerprint(s.text); form != s.form {
			t.Errorf("the fingerprint is %s, not %s (%v):\n%s", form, s.form, err, s.text)
		}
	}
}

func TestInstalledScriptsAreRecognisedInAnotherLayout(t *testing.T) {
	tier.All(t, "needs the lock libraries")
	for _, s := range installedSamples(t) {
		if e, ok := Recognise("-- not the known digest\n" + s.text); !ok || e.id != s.id {
			t.Errorf("%s: recognised as %+v\n%s", s.id, e, s.text)
		}
	}
}

func TestReleasedDigestsKeepTheirEntries(t *testing.T) {
	count := 0
	for line := range strings.Lines(read(t, "testdata/released.txt")) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Fields(line)
		for _, digest := range fields[1:] {
			count++
			e, ok := BySHA(digest)
			if !ok {
				e = byForm[digest]
			}
			if e == nil || e.id != fields[0] {
				t.Errorf("%s was %s, and is %+v", digest, fields[0], e)
			}
		}
	}
	if count < 132 {
		t.Errorf("only %d digests", count)
	}
}

func TestEverySupportedEntryHasADouble(t *testing.T) {
	doubles := lockscripts.Doubles()
	for _, e := range table {
		at := slices.IndexFunc(doubles, func(d lockscripts.Double) bool { return d.Name == e.id })
		if at < 0 != (e.Class == Unsupported) {
			t.Errorf("%s: its double has the index %d", e.id, at)
		} else if at >= 0 && byDigest[doubles[at].Digest].id != e.id {
			t.Errorf("%s: its double has the digest of another entry", e.id)
		}
	}
}

// Tests may use the one-line idioms that everybody writes alike, in a layout that no library sends.
func TestProjectContainsNoScriptOfALibrary(t *testing.T) {
	idioms := []string{"release", "release/flat", "extend", "query/redlock-rb"}
	files := 0
	err := filepath.WalkDir("../../../..", func(path string, d os.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "tmp", "dist", "node_modules"}, d.Name()):
			return filepath.SkipDir
		case !d.Type().IsRegular() || !slices.Contains([]string{".go", ".lua", ".md", ".txt", ".py", ".rb", ".php", ".js"}, filepath.Ext(path)):
			return nil
		}
		files++
		for _, text := range lockscripts.Literals(read(t, path)) {
			digest := lockscripts.Digest(text)
			isShipped := byDigest[digest] != nil && !strings.Contains(known, digest+" release one-line")
			if e, ok := Recognise(text); ok && (isShipped || !slices.Contains(idioms, e.id)) {
				t.Errorf("%s has the script %s: use its digest, or package lockscripts:\n%s", path, e.id, text)
			}
		}
		return nil
	})
	if err != nil || files < 1000 {
		t.Errorf("%d files, %v", files, err)
	}
}

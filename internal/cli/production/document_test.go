package production

import "testing"

var documentEdits = []struct{ text, path, value, want string }{
	{"a: 1   # one\nb: 2\n", "a", "3", "a: 3   # one\nb: 2\n"},
	{"a: \"x # y\"\n", "a", "z", "a: z\n"},
	{"a: 1\n# about b\nb: 2\n", "c.d", "3", "a: 1\nc: {d: 3}\n# about b\nb: 2\n"},
	{"a:\n  - {b: \":1\", c: ['x, y']}  # z\n", "a.0.d", "true", "a:\n  - {b: \":1\", c: ['x, y'], d: true}  # z\n"},
	{"a:\n- b: 1\nc: 2\n", "a.0.d", "3", "a:\n- b: 1\n  d: 3\nc: 2\n"},
	{"a:\n- b: 1\n  e: 1\n\n# z\nc: 2\n", "a.1", "x", "a:\n- b: 1\n  e: 1\n- x\n\n# z\nc: 2\n"},
	{"a: [\n  1,\n  2\n]\nb: 1\n", "a.2", "3", "a: [1, 2, 3]\nb: 1\n"},
	{"a:  # z\n- 1\n- 2\nb: 1\n", "a", "\n- 3", "a:  # z\n  - 3\nb: 1\n"},
	{"a:\n  b:\n    - 1\n  c: {d: 1, e: 2}\n", "a.b", "", "a:\n  c: {d: 1, e: 2}\n"},
	{"a: {d: 1, e: 2}\n", "a.e", "", "a: {d: 1}\n"},
	{"a:\n  - b: 1\n    c: 2\n", "a.0.b", "", "a:\n  -\n    c: 2\n"},
	{"a:\n  -\n    b: 1\nc: 2\n", "a.1", "x", "a:\n  -\n    b: 1\n  - x\nc: 2\n"},
	{"a: [\n  {b: 0123, c: , d: [h:1]}, # z\n  yes\n]\n", "a.2", "3", "a: [{b: 0123, c: null, d: ['h:1']}, yes, 3]\n"},
	// These are refused.
	{"a: &x {b: 1}\nc: *x\n", "a.d", "1", ""},
	{"a: &x\n  b: 1\nc: *x\n", "a.d", "1", ""},
	{"a: &x {b: 1}\nc: *x\n", "c.d", "1", ""},
	{"a: {b: 1}\n", "a.c", "\n- 1", ""},
	{"a: [\n", "a", "1", ""},
}

func TestAnEditOnlyChangesItsSetting(t *testing.T) {
	for _, c := range documentEdits {
		d := document{text: c.text}
		if d.set(c.path, c.value); (d.err != nil) != (c.want == "") || d.err == nil && d.text != c.want {
			t.Errorf("%s = %q in %q: got %q (%v), want %q", c.path, c.value, c.text, d.text, d.err, c.want)
		}
	}
}

func FuzzDocument(f *testing.F) {
	for _, c := range documentEdits {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, path := range []string{"a", "a.b", "a.0.d"} {
			d := document{text: text}
			d.section("a")
			if d.set(path, "new"); d.err == nil && d.get(path) != "new" || d.err != nil && d.text != text {
				t.Errorf("%s in %q: got %q (%v)", path, text, d.text, d.err)
			}
		}
	})
}

package config

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// In each text that causes a warning, line 5 is suspicious.
func TestSuspiciousValuesAreWarnedOf(t *testing.T) {
	t.Setenv("lower", "x")
	t.Setenv("RINGMAIN_TEST_QUOTED", `"hunter2"`)
	const password = "pools:\n  main:\n    nodes: [{name: a, address: 'h:1'}]\n    auth:\n      password: "
	const prefix = "pools: {main: {nodes: [{name: a, address: 'h:1'}]}, other: {nodes: [{name: a, address: 'h:2'}]}}\nroutes:\n  - pool: main\n  - pool: other\n    prefix: "
	const agreed = "pools: {main: {nodes: [{name: a, address: 'h:1'}]}}\nquorums: {safe: {nodes: ['h:2', 'h:3', 'h:4']}}\nlocks:\n  - quorum: safe\n    keys: "
	for _, test := range []struct{ text, want string }{
		{password + "'$APP_PASSWORD'", "variables as ${NAME}"},
		{password + "$lower", "variables as ${NAME}"},
		{password + "$(APP_PASSWORD)", "variables as ${NAME}"},
		{password + "$env:APP_PASSWORD", "variables as ${NAME}"},
		{password + "'%APP_PASSWORD%'", "variables as ${NAME}"},
		{password + "'{{ .Values.password }}'", "a template did not fill in"},
		{password + "<no value>", "a template did not fill in"},
		{password + "None", "a template did not fill in"},
		{password + "<password>", "a template did not fill in"},
		{password + "ENC[AES256_GCM,data:hunter2]", "an encrypted value"},
		{password + "/run/secrets/hunter2", "write password_file for a file"},
		{password + "file:///hunter2", "write password_file for a file"},
		{password + "“hunter2”", "typographic quotes"},
		{password + "'„hunter2“'", "typographic quotes"},
		{password + "|\n        hunter2\n", "line break"},
		{password + `"hun\ter2"`, "U+0009"},
		{password + `"hunter2 "`, "begins or ends with a space"},
		{password + "hunter2 #more", "ends before the #"},
		{password + "word #hunter2", "ends before the #"},
		{password + "#hunter2", "begins with # must be in quotes"},
		{password + "hun\u00adter2", "U+00AD"},
		{password + "'${RINGMAIN_TEST_QUOTED}'", "has quotes that are part of the text: remove one pair; it comes from an environment variable"},
		{password + "~", "is null"},
		{password + "hunter2\"", "has a quote at one end"},
		{password + "hunter2\n        more", "continues on the next line"},
		{password + "'hunter&quot;2'", "escaped for HTML"},
		{password + "'pa$$w0rd$9'", ""},
		{password + "$ecret", ""},
		{password + "a$HOME", ""},
		{password + "it’s", ""},
		{password + "hunter2 # a comment", ""},
		{password + "'a b'", ""},
		{password + "👩‍👧", ""},

		{prefix + "‘session:’", "typographic quotes"},
		{prefix + "'session–x:'", "contains – (U+2013)"},
		{prefix + "session：", "contains ： (U+FF1A)"},
		{prefix + "'session:*'", `all keys that begin with "session:", write just that`},
		{prefix + "'^session:'", "is not a pattern"},
		{prefix + "'/^session:/'", `all keys that begin with "session:", write just that`},
		{prefix + "'session:?'", `all keys that begin with "session:", write just that`},
		{prefix + "'user:*:cart'", `all keys that begin with "user:", write just that`},
		{prefix + "'session:, cart:'", "one entry for each prefix"},
		{prefix + "'$SESSIONS:'", "variables as ${SESSIONS}"},
		{prefix + "http://a/b?c=", ""},
		{"pools: {main: {nodes: [{name: キャッシュ１, address: 'h:1'}, {name: a–b, address: 'h:2'}]}}", ""},

		{agreed + "'lock:'", `write "lock:*"`},
		{agreed + "locks", `write "locks*"`},
		{agreed + "lock:.*", "not a regular expression"},
		{agreed + "'^lock:'", "not a regular expression"},
		{agreed + "'{lock,sem}:*'", "one pattern for each alternative"},
		{agreed + "'lock:*, mutex:*'", "one entry for each pattern"},
		{agreed + "'lock:* mutex:*'", "one entry for each pattern"},
		{agreed + "'lock:*,mutex:*'", "one entry for each pattern"},
		{agreed + "'*'", "matches all keys"},
		{agreed + "'{lock}:*'", ""},
		{agreed + "leader", ""},
		{agreed + "'lock:[ab]'", ""},
		{agreed + "'lock.*'", ""},

		{"listeners:\n  - address: 127.0.0.1:1\n\n\n    tls:\n    #  cert_file: a\npools: {main: {nodes: [{name: a, address: 'h:1'}]}}", "not encrypted"},
		{"pools:\n  main:\n    nodes: [{name: a, address: 'h:1'}]\n\n    tls:\n", "not encrypted"},
		{"pools:\n  main:\n    nodes: [{name: a, address: 'h:1'}]\n\n    auth:\n", "no password is used"},
		{"pools: {main: {nodes: [{name: a, address: 'h:1'}]}}\n\n\n\nusers:\n#  - name: a\n", "clients need no password"},
		{"pools: {main: {nodes: [{name: a, address: 'h:1'}]}}\n\n\n\nlocks:\n#  - keys: a\n", "these keys are ordinary ones"},
		{"pools: {main: {nodes: [{name: a, address: 'h:1'}]}}\n\n\nadmin:\n  address: null\n", "is null, which means the default"},
		{"pools: {main: {nodes: [{name: a, address: 'h:1'}], tls: ~}}\nusers: []\nlocks: null\n", ""},
	} {
		c, err := Parse("f", []byte(test.text))
		if err != nil {
			t.Errorf("%s:\n%v", test.text, err)
			continue
		}
		var found []string
		for _, w := range c.Warnings {
			// Every text with a password or with two pools also causes one of these warnings.
			if !strings.Contains(w.Message, "is in the file itself") && !strings.Contains(w.Message, "commands on all keys") {
				found = append(found, w.Error())
			}
		}
		got := fmt.Sprint(found)
		ok := len(found) == 0
		if test.want != "" {
			ok = len(found) == 1 && strings.HasPrefix(found[0], "f:5: ") && strings.Contains(found[0], test.want)
		}
		if !ok {
			t.Errorf("%s:\ngot %s\nwant %s", test.text, got, test.want)
		}
		if strings.Contains(got, "hun") || strings.Contains(got, "APP_PASSWORD") {
			t.Errorf("a password is shown: %s", got)
		}
	}
}

func TestErrorsExplainSuspiciousValues(t *testing.T) {
	t.Setenv("RINGMAIN_TEST_ADDRESS", `"h:1"`)
	for value, want := range map[string]string{
		"“h:1”":                      "typographic quotes",
		"$REDIS_HOST:6379":           "variables as ${REDIS_HOST}",
		"'h:1\u200b'":                "U+200B",
		"'${RINGMAIN_TEST_ADDRESS}'": "has quotes that are part of the text",
		"'{{ host }}:6379'":          "a template did not fill in",
		"redis://:hunter2@h:1/x":     "must be the number of a database",
		"h:1,password=hunter2":       "password=***",
		"h:1 // the first":           "a comment must begin with #, after a space",
		"h:1# the first":             "a comment must begin with #, after a space",
		"10.0.0.1-3:6379":            "must be host:port",
		"name:a":                     `a space is missing after the colon, as in "name: …"`,
	} {
		_, err := Parse("f", []byte("pools:\n  main:\n    nodes:\n      - "+value+"\n"))
		if err == nil || !strings.HasPrefix(err.Error(), "f:4:") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s", value, err, want)
		}
	}
}

func TestErrorsExplainAMissingPassword(t *testing.T) {
	t.Setenv("RINGMAIN_TEST_PASSWORD", "hunter2")
	for value, want := range map[string]string{
		"password: null":                          "f:4: users[0]: must have password_file, password_env or password; note that password is null, which means no value",
		"password_env: $RINGMAIN_TEST_PASSWORD":   "without $ and braces",
		"password_env: ${RINGMAIN_TEST_PASSWORD}": "write only the name",
	} {
		_, err := Parse("f", []byte("pools: {main: {embedded: 1}}\n\nusers:\n  - name: a\n    access: read\n    "+value+"\n"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "write environment variables as") {
			t.Errorf("%s: got %v, want %s", value, err, want)
		}
	}
}

func TestSyntaxErrorsHaveTheCauseAndNoPassword(t *testing.T) {
	const quotes = "must be in quotes"
	for value, want := range map[string]string{
		"*hunter2": quotes, "!hunter2": quotes, "&hunter2": quotes, "!hunter2 x": quotes, "@hunter2": quotes, "`hunter2": quotes,
		"{hunter2": quotes, "[hunter2": quotes, "|hunter2": quotes, ">hunter2": quotes, "]hunter2": quotes, "[hunter2]x": quotes,
		"hunter2: x": quotes, "a: hunter2": quotes, "{{ hunter2 }}": "a template",
		"'hun'ter2'": "closing quote", `"hun"ter2`: "closing quote", `"hunter2`: "the closing quote of a value is missing", `"hunter2\q"`: "backslash",
		"x\n      preconnect:hunter2": "a key with a colon and a space",
		"x\n\t  hunter2: 1":           "tab",
		"hun\xfcter2":                 "save the file as UTF-8",
	} {
		_, err := Parse("f", []byte("pools:\n  main:\n    nodes: ['h:1']\n    auth:\n      password: "+value+"\n"))
		if err == nil || !strings.HasPrefix(err.Error(), "f:5:") && !strings.HasPrefix(err.Error(), "f:6:") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hun") {
			t.Errorf("%q: got %v, want %s", value, err, want)
		}
	}
}

func TestPartsOfMisplacedSecretsAreNotShown(t *testing.T) {
	const pool = "pools:\n  main:\n    nodes: ['h:1']\n"
	for text, want := range map[string]string{
		pool + "    auth: {password: hun,hunter2}":                                           "f:4:26: pools.main.auth: has an unknown key without a value",
		pool + "    auth: {password: hun,hunter2,hunter2}":                                   "a password with a comma must be in quotes",
		pool + "users: [{name: a, access: read, password: hun,hunter2}]":                     "users[0]: has an unknown key without a value",
		pool + "    auth: {password_file: hunter2/x+y}":                                      "there is no such file in the working directory",
		pool + "    auth: {password_file: hunter2.A9}":                                       "there is no such file in the working directory",
		pool + "    tls:\n      key_file: |\n        -----BEGIN KEY-----\n        hunter2\n": "must be the path of a file, not its contents",
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s:\ngot %v\nwant %s", text, err, want)
		}
	}
	for _, address := range []string{"redis://u:hunter2 #x@h:1", "redis://:hunter2", "'redis://u:hunter2, x'", "h:1,password=a,hunter2", "'h:1,password=a hunter2'"} {
		if _, err := Parse("f", []byte("pools:\n  main:\n    nodes:\n      - "+address+"\n")); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", address, err)
		}
	}
	twemproxy := "a: {listen: '127.0.0.1:1', redis: true, servers: ['h:1:1'], redis_auth: hun,hunter2}"
	if _, err := ImportNutcracker("f", []byte(twemproxy), false); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}

func TestPasswordFilesFromAnyEditorWork(t *testing.T) {
	name := filepath.Join(t.TempDir(), "secret.txt")
	for written, want := range map[string]struct{ password, warning string }{
		"hunter2":                     {"hunter2", ""},
		"hunter2\r\n":                 {"hunter2", ""},
		"hunter2\n\n\n":               {"hunter2", ""},
		byteOrderMark + "hunter2\r\n": {"hunter2", ""},
		string(wide(binary.LittleEndian, byteOrderMark, "hünter2\r\n")): {"hünter2", ""},
		"hunter2 \n":            {"hunter2 ", "begins or ends with a space"},
		"# mine\nhunter2\n":     {"# mine\nhunter2", "contains a line break, which is part of the text: there must be nothing but the secret"},
		"password=hunter2":      {"password=hunter2", "the name of a setting"},
		"requirepass hunter2\n": {"requirepass hunter2", "the name of a setting"},
		"\"hunter2\"\n":         {`"hunter2"`, "has quotes that are part of the text"},
		"h\xfcnter2\n":          {"h\xfcnter2", "not UTF-8"},
		"hun\u200bter2":         {"hun\u200bter2", "U+200B"},
	} {
		write(t, name, written)
		c := mustParse(t, "pools: {main: {nodes: [{name: a, address: 'h:1'}], auth: {password_file: '"+name+"'}}}")
		if got := c.Pools["main"].Auth.Password.Reveal(); got != want.password {
			t.Errorf("%q is the password %q", written, got)
		}
		got := fmt.Sprint(asErrors(c.Warnings))
		if len(c.Warnings) > 1 || !strings.Contains(got, want.warning) || want.warning == "" && len(c.Warnings) > 0 || strings.Contains(got, "hunter2") {
			t.Errorf("%q: %s, want %q", written, got, want.warning)
		}
	}
}

func TestLineEndsOfVariablesOnlyStayInPasswords(t *testing.T) {
	t.Setenv("RINGMAIN_TEST_HOST", "127.0.0.1\r\n")
	t.Setenv("RINGMAIN_TEST_PASSWORD", "hunter2\r")
	c := mustParse(t, "pools:\n  main:\n    nodes: [{name: a, address: '${RINGMAIN_TEST_HOST}:1'}]\n    auth: {password: '${RINGMAIN_TEST_PASSWORD}'}\n"+
		"    sentinel:\nusers: [{name: a, access: read, password_env: RINGMAIN_TEST_PASSWORD}]")
	if p := c.Pools["main"]; p.Nodes[0].Address != "127.0.0.1:1" || p.Auth.Password.Reveal() != "hunter2\r" || c.Users[0].Password.Reveal() != "hunter2\r" {
		t.Errorf("got %+v", p)
	}
	if got := fmt.Sprint(asErrors(c.Warnings)); len(c.Warnings) != 2 || !strings.Contains(got, ":4: pools.main.auth.password: contains a line break") ||
		!strings.Contains(got, ":6: users[0].password_env: its text contains a line break") {
		t.Errorf("got %s", got)
	}
}

// The password is on one line, with any text before and after it.
func FuzzNoMessageShowsAPassword(f *testing.F) {
	for _, around := range [][2]string{{"", ""}, {"*", ""}, {"|", " x"}, {"'", "'x"}, {"{", ": 1"}, {"redis://:", "@h:1"}, {"[", "]"}, {"!", " x"}, {"a: ", ""}, {"${", "}"}, {"", " #x"}, {"\"\\", ""}} {
		f.Add(around[0], around[1])
	}
	f.Fuzz(func(t *testing.T, before, after string) {
		if strings.ContainsAny(before+after, "\r\n") {
			return
		}
		for _, key := range []string{"password", "password_env", "password_file"} {
			text := "pools:\n  main:\n    nodes: ['h:1']\n    auth:\n      " + key + ": " + before + "hunter2" + after + "\n      username: a\n"
			c, err := Parse("f", []byte(text))
			said := fmt.Sprint(err)
			if err == nil {
				said = fmt.Sprint(c.Warnings, c.Notes)
			}
			if strings.Contains(said, "hunter2") && (key == "password" || before+after == "") {
				t.Fatalf("%s\n%s", text, said)
			}
		}
	})
}

package docs

import (
	"regexp"
	"strings"
	"testing"
)

// gnuOnly has commands that macOS or a BSD lacks or reads in another way, and what to write instead. FLAGS stands for earlier flags.
var gnuOnly = map[string]string{
	`sed FLAGS-[a-zA-Z]*i(\s|$)`:                               "sed … FILE >FILE.new && mv FILE.new FILE",
	`sed FLAGS(-z|'[^']*(\\[+?|swb]|/[aic](\\.| )))`:           "sed -E with POSIX classes, or awk",
	`date FLAGS-[a-zA-Z]*d`:                                    "ssh, to run it on a server",
	`base64 FLAGS-[dw]`:                                        "base64decode in a go-template of kubectl, or openssl base64 -A",
	`grep FLAGS-[a-zA-Z]*P`:                                    "grep -E",
	`tar -?[ctx][a-eg-zA-Z]*( +([^-\s]|-[^f])\S*)* *($|[|;&])`: "-f -, because the default can be a tape",
	`(sha\d+|md5)sum\b`:                                        "openssl dgst",
	`truncate -`:                                               "cp /dev/null FILE",

	`(timeout|watch) [-\d]|(nproc|shuf|tac|numfmt|getent|wget)\b`:                                          "a tool of POSIX",
	`(stat -c|readlink -[fem]|du FLAGS-[a-z]*b|head -[nc] ?-|xargs FLAGS-d|install FLAGS-D|sleep \d+[mh])`: "flags of POSIX",
	`(cp|mv|ln) FLAGS-[a-zA-Z]*[tTu]\b|find .* -printf`:                                                    "flags of POSIX",
	`(sed|date|cp|mv|rm|ln|ls|mkdir|mktemp|chmod|chown|head|tail|cut|du|df|stat|xargs) FLAGS--\w`:          "short flags",
}

// elsewhere matches a command that runs on a Linux machine or in a container, up to where the local shell goes on.
var elsewhere = regexp.MustCompile(`\b(ssh|kubectl( -n \S+)? (exec|debug)|docker( compose)? (exec|run)) ('[^']*'|"[^"]*"|[^|;&)'"` + "`" + `])*`)

// newGNUCheck returns a function that says what to write instead of the GNU tool in a line, or returns "".
func newGNUCheck() func(line string) string {
	const start = "(^|[`|;&({$]|\\b(do|then|else|if|until|while|sudo|xargs) )\\s*"
	rules := map[*regexp.Regexp]string{}
	var all []string
	for pattern, instead := range gnuOnly {
		pattern = strings.ReplaceAll(pattern, "FLAGS", `(-\S+ +)*`)
		rules[regexp.MustCompile(start+"("+pattern+")")] = instead
		all = append(all, pattern)
	}
	anyRule := regexp.MustCompile(start + "(" + strings.Join(all, "|") + ")") // spares most lines the others
	return func(line string) string {
		if !anyRule.MatchString(line) {
			return ""
		}
		local := elsewhere.ReplaceAllString(line, "")
		for rule, instead := range rules {
			if rule.MatchString(local) {
				return instead
			}
		}
		return ""
	}
}

func TestRecipesForTheOperatorsComputerNeedNoGNUTools(t *testing.T) {
	check := newGNUCheck()
	for _, pattern := range []string{"*.md", "reference/*.md", "../README.md", "../deploy/README.md", "../deploy/helm/ringmain/templates/NOTES.txt"} {
		for _, path := range matching(t, pattern) {
			for i, line := range strings.Split(read(t, path), "\n") {
				if instead := check(line); instead != "" {
					t.Errorf("%s:%d needs a GNU tool, so use %s: %s", path, i+1, instead, line)
				}
			}
		}
	}
}

func TestOnlyLocalGNUToolsAreFound(t *testing.T) {
	check := newGNUCheck()
	for _, line := range []string{
		"$ sed -E -i 's/a/b/' file", `sed '/^users:/a\  - x' file`, "and `date -ud @1` shows", "ssh db1 cat file | base64 -d",
		"for f in *; do cp -p --parents $f to; done", "ssh db1 tar -c . | tar -x -C kept", "`ssh db1 true`, then `timeout 5 true`",
	} {
		if check(line) == "" {
			t.Errorf("nothing is found in %s", line)
		}
	}
	for _, line := range []string{
		"sed -i.old 's/a/b/' file", "ssh db1 'true; sed -i s/a/b/ file'", "ssh db1 sudo date -ud @1", "helm upgrade --timeout 1h",
		"tar -x -f - -C kept", "tar xf file", "kubectl exec pod -- sh -c 'ls | tac'", "ringmain install --init-quorum",
	} {
		if instead := check(line); instead != "" {
			t.Errorf("%s should use %s", line, instead)
		}
	}
}

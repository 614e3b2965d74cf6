package config

import (
	"fmt"
	"regexp"
	"strings"

	"ringmain/internal/wording"
)

// level is an indentation that the next lines can have. column is the number of spaces before the text. line is the
// first line with this indentation.
type level struct {
	column, line int
	// item is set if the lines at this level are elements of a list, and not keys.
	item bool
}

var (
	// valueBelow matches the end of a line whose value is on the next lines.
	valueBelow = regexp.MustCompile(`(^|\s)-$|:(\s+[&!]\S*)?$`)
	// severalLines matches a value that continues on the next lines.
	severalLines = regexp.MustCompile(`[\[{,|>][+-]?$`)
	comment      = regexp.MustCompile(`(^|\s)#.*$`)
)

// indentation looks for a mistake in the indentation of a file that is not valid YAML. It returns the first line that
// does not fit the lines above it, and an explanation. If there is no such line, it returns 0. indentation cannot parse
// values that continue on the next line. If there is such a value before the mistake, it returns 0.
func (s *fileText) indentation() (line int, why string) {
	above := &outline{valueBelow: true}
	for i, text := range s.lines {
		text = strings.TrimRight(comment.ReplaceAllString(text, ""), " \t")
		content := strings.TrimLeft(text, " ")
		if content == "" || content == "---" {
			continue
		}
		if hasSeveralLines(content) {
			return 0, ""
		}
		at := level{len(text) - len(content), i + 1, content == "-" || strings.HasPrefix(content, "- ")}
		if why := above.add(at); why != "" {
			return i + 1, why
		}
		above.addElements(content, at)
	}
	return 0, ""
}

// hasSeveralLines reports whether the value on a line can continue on the next lines. content is the line without its
// indentation.
func hasSeveralLines(content string) bool {
	return content[0] == '\t' || severalLines.MatchString(content) ||
		strings.Count(content, "[") != strings.Count(content, "]") || strings.Count(content, "{") != strings.Count(content, "}")
}

// outline has the indentations that the next line can have. The outermost is the first.
type outline struct {
	levels []level
	// valueBelow is set if the value of the latest line is on the next lines.
	valueBelow bool
}

// top returns the innermost level.
func (o *outline) top() level { return o.levels[len(o.levels)-1] }

// add processes the next line of the file, which has the given indentation. add removes the levels that end before this
// line. If a new level begins with this line, add stores it. If the indentation does not fit, add returns an
// explanation.
func (o *outline) add(at level) (why string) {
	endsLevel := len(o.levels) > 0 && at.column < o.top().column
	// ended is the last level that the loop removes. underDash is set if the line begins directly under the dash of this
	// level, but has no dash itself.
	ended, underDash := level{}, false
	for len(o.levels) > 0 && (at.column < o.top().column || at.column == o.top().column && o.top().item && !at.item) {
		ended, underDash = o.top(), at.column == o.top().column
		o.levels = o.levels[:len(o.levels)-1]
	}
	deeper := len(o.levels) > 0 && at.column > o.top().column // the line is indented more than the innermost level that remains
	switch {
	case len(o.levels) == 0 && at.line > 1 && !o.valueBelow:
		return "is indented less than the first key: all keys of the top level must begin in the same column"
	case len(o.levels) == 0, deeper && o.valueBelow && !endsLevel:
		o.levels = append(o.levels, at)
	case deeper && underDash:
		return "begins below a dash: indent it like the first key after the dash, or begin it with \"- \", too"
	case deeper && endsLevel:
		return fmt.Sprintf("is indented by %s, but the key in line %d by %d: keys of the same mapping must begin in the same column", wording.Count(at.column, "space"), ended.line, ended.column)
	case deeper:
		return "is indented further than the key above it, which already has a value: keys of the same mapping must begin in the same column"
	case at.item && !o.top().item: // YAML allows a list to begin in the column of its key
		o.levels = append(o.levels, at)
	}
	return ""
}

// addElements adds a level for the text after each dash at the beginning of a line. For a line such as "- - name: a", it
// adds two levels.
func (o *outline) addElements(content string, at level) {
	for strings.HasPrefix(content, "- ") {
		rest := strings.TrimLeft(content[2:], " ")
		at.column += len(content) - len(rest)
		at.item = strings.HasPrefix(rest, "- ")
		content = rest
		o.levels = append(o.levels, at)
	}
	o.valueBelow = valueBelow.MatchString(content)
}

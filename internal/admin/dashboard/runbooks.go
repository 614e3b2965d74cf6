package dashboard

import (
	"fmt"
	"html"
	"regexp"
	"strings"
)

// runbooksPath is where the page links to, with the Anchor of a section.
const runbooksPath = prefix + "runbooks.html"

// Anchor returns the fragment that leads to a heading of the runbooks, here and in other renderings of Markdown.
func Anchor(heading string) string { return strings.ReplaceAll(anchorWithCommas(heading), ",", "") }

// anchorWithCommas returns the fragment that releases up to 0.7.0 print.
func anchorWithCommas(heading string) string {
	return strings.ReplaceAll(strings.ToLower(heading), " ", "-")
}

var (
	heading = regexp.MustCompile(`^(#+) (.*)`)
	code    = regexp.MustCompile("`([^`]+)`")
	bold    = regexp.MustCompile(`\*\*([^*]+)\*\*`)
	ownLink = regexp.MustCompile(`\[([^]]+)\]\((#[\w-]+)\)`)
	// pageLink leads to another page of the manual, which the program lacks.
	pageLink = regexp.MustCompile(`\[([^]]+)\]\(([^)]+)\)`)
)

// runbooksPage turns the runbooks into HTML. It knows only the Markdown that they use: headings, paragraphs, tables and code.
func runbooksPage(markdown string) []byte {
	var b strings.Builder
	b.WriteString(`<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">` +
		`<title>Runbooks · Ringmain</title><link rel="icon" href="/dashboard/icon.svg"><link rel="stylesheet" href="/dashboard/style.css">` +
		`<article class="manual">`)
	for i, part := range strings.Split(html.EscapeString(markdown), "\n```") {
		if i%2 == 1 {
			_, lines, _ := strings.Cut(part, "\n") // without the language
			b.WriteString("<pre>" + lines + "</pre>\n")
			continue
		}
		for block := range strings.SplitSeq(strings.TrimSpace(part), "\n\n") {
			writeBlock(&b, block)
		}
	}
	return []byte(b.String() + "</article></html>\n")
}

// writeBlock writes a heading, a table or a paragraph, which is already escaped.
func writeBlock(b *strings.Builder, block string) {
	switch h := heading.FindStringSubmatch(block); {
	case h != nil:
		if earlier := anchorWithCommas(h[2]); earlier != Anchor(h[2]) {
			fmt.Fprintf(b, `<span id="%s"></span>`, earlier)
		}
		fmt.Fprintf(b, "<h%d id=\"%s\">%s</h%[1]d>\n", len(h[1]), Anchor(h[2]), h[2])
	case strings.HasPrefix(block, "|"):
		b.WriteString("<table>")
		for row := range strings.SplitSeq(block, "\n") {
			if !strings.HasPrefix(row, "|-") {
				b.WriteString("<tr><td>" + strings.ReplaceAll(inline(strings.Trim(row, "| ")), " | ", "<td>") + "\n")
			}
		}
		b.WriteString("</table>\n")
	case block != "":
		b.WriteString("<p>" + inline(block) + "</p>\n")
	}
}

func inline(text string) string {
	text = code.ReplaceAllString(text, "<code>$1</code>")
	text = bold.ReplaceAllString(text, "<strong>$1</strong>")
	text = ownLink.ReplaceAllString(text, `<a href="$2">$1</a>`)
	return pageLink.ReplaceAllString(text, "$1 (<code>docs/$2</code>)")
}

package dashboard

import (
	"bytes"
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
)

var update = flag.Bool("update", false, "write files/runbooks.html")

const runbooksHead = `<!doctype html>
<!-- Generated from docs/runbooks.md by go generate. -->
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>Runbooks · Ringmain</title><link rel="icon" href="/dashboard/icon.svg"><link rel="stylesheet" href="/dashboard/style.css">
<article class="manual">
`

// pageLink matches a link to another page of the manual, which the program lacks.
var pageLink = regexp.MustCompile(`(?s)<a href="([^#"][^"]*)">(.*?)</a>`)

func readRunbooks(t *testing.T) []byte {
	t.Helper()
	markdown, err := os.ReadFile("../../../docs/runbooks.md")
	if err != nil {
		t.Fatal(err)
	}
	return markdown
}

// The page is generated, so that the program does not link goldmark.
func TestRunbooksPageIsCurrent(t *testing.T) {
	var body bytes.Buffer
	converter := goldmark.New(goldmark.WithExtensions(extension.Table), goldmark.WithParserOptions(parser.WithAutoHeadingID()))
	if err := converter.Convert(readRunbooks(t), &body); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(body.String(), "raw HTML omitted") {
		t.Error("the runbooks have HTML, which the page leaves out: put it between backquotes")
	}
	want := runbooksHead + pageLink.ReplaceAllString(body.String(), "$2 (<code>docs/$1</code>)") + "</article></html>\n"
	const path = "files/runbooks.html"
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got, err := files.ReadFile(path); string(got) != want {
		t.Errorf("%s is out of date (%v): run go generate ./...", path, err)
	}
}

func TestAnchorLeadsToEachHeadingOfTheRunbooks(t *testing.T) {
	page, err := os.ReadFile("files/runbooks.html")
	headings := regexp.MustCompile(`(?m)^##+ (.*)`).FindAllSubmatch(readRunbooks(t), -1)
	if err != nil || len(headings) == 0 {
		t.Fatalf("%d headings, %v", len(headings), err)
	}
	for _, h := range headings {
		if anchor := Anchor(string(h[1])); !bytes.Contains(page, []byte(` id="`+anchor+`">`)) {
			t.Errorf("the page lacks #%s", anchor)
		}
	}
}

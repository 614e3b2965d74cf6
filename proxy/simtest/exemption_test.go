package simtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// exemption is a case in which a checker does not hold Ringmain to a promise, because the manual makes an exception.
type exemption struct {
	event    string // what must have happened in the run, and to which node, server or key
	page     string // a path from the root of the repository, such as docs/guarantees.md
	sentence string // as it stands on the page, apart from line breaks
}

// exemptions has all results of exempt.
var exemptions []*exemption

// exempt declares an exemption. Call it in the declaration of a package variable, so that TestExemptionsQuoteTheManual sees it.
func exempt(event, page, sentence string) *exemption {
	e := &exemption{event: event, page: page, sentence: sentence}
	exemptions = append(exemptions, e)
	return e
}

// String returns the event, for traces and counts.
func (e *exemption) String() string { return e.event }

// when returns happened. It ties a checker's condition to the exemption that justifies it.
func (e *exemption) when(happened bool) bool { return happened }

func TestExemptionsQuoteTheManual(t *testing.T) {
	oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, e := range exemptions {
		page, err := os.ReadFile(filepath.Join("..", "..", e.page))
		switch {
		case err != nil:
			t.Errorf("%s: %v", e, err)
		case e.event == "" || len(strings.Fields(e.sentence)) < 5:
			t.Errorf("the exemption %q needs an event and a whole sentence, and has %q", e, e.sentence)
		case !strings.Contains(oneLine(string(page)), oneLine(e.sentence)):
			t.Errorf("%s: %s does not say %q", e, e.page, e.sentence)
		}
	}
}

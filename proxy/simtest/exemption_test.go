package simtest

// exemption is a case in which a checker does not hold Ringmain to a promise, because the manual makes an exception.
type exemption struct {
	event    string // what must have happened in the run, and to which node, server or key
	page     string // a path from the root of the repository, such as docs/guarantees.md
	sentence string // as it stands on the page, apart from line breaks
}

// exempt declares an exemption. Its arguments must be literals or constants, because TestExemptionsQuoteTheManual in package docs
// reads them from the source.
func exempt(event, page, sentence string) *exemption {
	return &exemption{event: event, page: page, sentence: sentence}
}

// String returns the event, for traces and counts.
func (e *exemption) String() string { return e.event }

// when returns happened. It ties a checker's condition to the exemption that justifies it.
func (e *exemption) when(happened bool) bool { return happened }

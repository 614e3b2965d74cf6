package counter

import (
	"errors"
	"fmt"
)

// A register can also store a text. The register's value is then the revision of the text: a counter that grows by one
// each time the text is replaced. So everything that holds for counters also holds for texts.

// maxText is the maximum length of a text in bytes. It must be less than the maximum length of a server's reply, which is
// 4 MiB (maxQuorumReply in package quorums).
const maxText = 1 << 20

// Load reads the text with the given name, and passes the text and its revision to done. If there is no such text yet,
// these are "" and 0. done is called exactly once, on the event loop, perhaps before Load returns. The message of an
// error can be sent to a client as an error reply.
func (e *Engine) Load(name string, done func(text string, revision uint64, err error)) {
	e.submit([]byte(textRegister+name), &e.texts, operation{op: opLoad, onResult: func(r result) {
		if r.kind == isError {
			done("", 0, errors.New(r.text))
			return
		}
		done(r.text, uint64(r.n), nil)
	}})
}

// Swap replaces the text with the given name, but only if the text still has the given revision. Revision 0 means that
// the text does not exist yet, and Swap then creates it. done gets the new revision, or 0 if the text had another
// revision and was not replaced. If the error begins with UNCERTAIN, Swap may have replaced the text. done is called in
// the same way as for Load.
func (e *Engine) Swap(name string, revision uint64, text string, done func(next uint64, err error)) {
	if len(text) > maxText {
		done(0, fmt.Errorf("ERR the text %q has %d bytes, more than %d", name, len(text), maxText))
		return
	}
	e.submit([]byte(textRegister+name), &e.texts, operation{op: opSwap, arg: int64(revision), text: text, onResult: func(r result) {
		if r.kind == isError {
			done(0, errors.New(r.text))
			return
		}
		done(uint64(r.n), nil)
	}})
}

// TextKey returns the key of a text's register on the servers.
func TextKey(name string) string { return textRegister + name }

// TextIn returns the text that one server has accepted, from the content of its register. The revision is 0 if there is none.
func TextIn(register string) (text string, revision int64) {
	s, ok := parseState(register[min(len(register), ValueOffset):])
	if !ok {
		return "", 0
	}
	return s.text, s.value.n
}

// read asks servers for the latest state that they have accepted.
func (p *proposer) read() {
	if p.hasText {
		p.ask(reading, textScript, []string{p.last.String()})
		return
	}
	p.ask(reading, readScript, nil)
}

// stateRead returns the state in t, the answer that a majority of the servers has given to a read. The register has a
// counter or a text (see DESIGN.md). For a counter, the result contains only the value, and not the rest of the state.
func (p *proposer) stateRead(t tally) (s state, ok bool) {
	switch {
	case !p.hasText:
		s.value, ok = valueOf(t.text)
		return s, ok
	case t.ballot == p.last:
		return p.state, true
	}
	if s, ok = parseState(t.text); ok && p.last.less(t.ballot) {
		// Remember the text, so that the servers need not send it again for the next read. The text has changed, so
		// another proposer has written it. The servers have given their promises to this other proposer, so those for p
		// are no longer valid.
		p.last, p.state, p.hasPromise = t.ballot, s, false
		p.recordHigher(t.ballot)
	}
	return s, ok
}

// textAfterBatch executes the batch on the text in p.state, and returns the new text.
func (p *proposer) textAfterBatch() string {
	v, text := p.state.value, p.state.text
	for i := range p.batch {
		after, _ := p.batch[i].apply(v)
		if after != v {
			text = p.batch[i].text
		}
		v = after
	}
	return text
}

// content returns "text" or "counter", depending on the content of the register. This word is for messages.
func (p *proposer) content() string {
	if p.hasText {
		return "text"
	}
	return "counter"
}

func (p *proposer) invalidState() string { return "the state of the " + p.content() + " is invalid" }

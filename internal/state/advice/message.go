package advice

import "ringmain/internal/state"

// Message is a text for operators, with what it asks of them.
type Message struct {
	Text string
	Asks Asks
}

// Asks is what the code that writes a text declares about it. It is never stored or sent.
type Asks struct {
	// Steps are those in the writer's own words.
	Steps Steps
	// Quotes has the parts of the text that the writer only passes on. It must not be changed.
	Quotes []Quote
}

// Quote is a text that fleets store, so that any release may have written it: the clause about a node, or an error.
type Quote struct {
	Text string
	// Node and Condition are what a clause describes. They are zero for an error.
	Node      string
	Condition state.Condition
}

// Say returns a message that quotes nothing.
func Say(text string, steps Steps) Message { return Message{Text: text, Asks: Asks{Steps: steps}} }

package state

import "time"

// Code names a kind of Condition. Codes are stored, and shown by the API, so they never change.
type Code string

// Condition says why a server is out, or why a node or a pool waits. Decisions depend on it, and never on the sentence that package
// advice makes of it. The zero value stands for none. Each Code says which of the other fields it uses.
type Condition struct {
	Code Code `json:"code"`
	// Address is the server that the condition names, and Other a second one.
	Address string `json:"address,omitempty"`
	Other   string `json:"other,omitempty"`
	// Name is that of a node, a pool, a command or a setting.
	Name string `json:"name,omitempty"`
	// Node is the node that a pool or a move waits for.
	Node string `json:"node,omitempty"`
	// Servers and OtherServers are results of Identity.String. With CannotConnect, OtherServers is a list of addresses.
	Servers      string `json:"servers,omitempty"`
	OtherServers string `json:"other_servers,omitempty"`
	// Cause is the condition behind this one. It uses the same fields.
	Cause Code `json:"cause,omitempty"`
	// Choice is the server that an operator would probably make the primary.
	Choice string `json:"choice,omitempty"`
	// Trouble is why the server that a node waits for cannot be asked, if that shows life.
	Trouble Code `json:"trouble,omitempty"`
	// MayReturn is set while advice that loses data is withheld, because a server shows life, or has not been silent for LastingSilence.
	MayReturn bool `json:"may_return,omitempty"`
	// Keys is the number of keys that are at stake.
	Keys int64 `json:"keys,omitempty"`
	// Refuge is the pool's refuge database, or 0 in a durable pool.
	Refuge int `json:"refuge,omitempty"`
	// Claimed is set if the other pool's marker must be deleted before the server can be adopted.
	Claimed bool `json:"claimed,omitempty"`
	// StrangerID is the run id of the stranger that the node's address has last led to, until another process is found there.
	StrangerID string `json:"stranger_id,omitempty"`
	// Newcomer is set from when the server has become one until its first use, see IsOfNewcomer.
	Newcomer bool `json:"newcomer,omitempty"`
	// Unadopted is the result of AwaitsAdoption.
	Unadopted bool `json:"awaits_adoption,omitempty"`
	// Gap is that of the replica itself, or of the one at GapAt.
	Gap   Gap    `json:"gap,omitempty"`
	GapAt string `json:"gap_at,omitempty"`
	// OfPrimary is set if a replica stays out because the condition holds for its primary.
	OfPrimary bool `json:"of_primary,omitempty"`
	// Detail is a text from elsewhere, such as the error of a server. It is only ever shown.
	Detail string `json:"detail,omitempty"`
	// Progress says how far the server has got, such as "42 %". It keeps changing, so only the API has it, and nothing stores it.
	Progress string `json:"progress,omitempty"`
	// Text is the clause of another release, if this one cannot make it from the other fields. It is only ever shown.
	Text string `json:"text,omitempty"`
}

// IsZero reports whether there is no condition.
func (c Condition) IsZero() bool { return c.Code == "" }

// AwaitsAdoption reports whether the server stays out until an operator decides about its data. These are the servers that ringmain
// adopt acts on, and that --empty deletes. It does not depend on the code, so it also holds for those of later releases.
func (c Condition) AwaitsAdoption() bool { return c.Unadopted }

// LastingSilence is how long a server must show no life before any advice gives its data up. A restart of its process takes less.
const LastingSilence = 15 * time.Second

// ShowsLife reports whether a server with the condition runs although it cannot be used, so that it probably still has its data.
func (c Condition) ShowsLife() bool {
	switch c.Code {
	case Loading, StillCopying, BusyWithScript, TooManyClients, NeedsPassword, WrongPassword, TLSFails, AnswersWithError, RefusesCommand,
		TakeoverRefused, AnswersAgain, KeepsRestarting:
		return true
	}
	return false
}

// Untyped returns the condition for a clause without a code, or none for "".
func Untyped(text string) Condition {
	if text == "" {
		return Condition{}
	}
	return Condition{Code: Unclassified, Text: text}
}

// AsCauseOf returns the condition with a code that c has caused.
func (c Condition) AsCauseOf(code Code) Condition {
	c.Code, c.Cause = code, c.Code
	if c.Text != "" {
		c.Cause, c.Detail, c.Text = Unclassified, c.Text, ""
	}
	return c
}

// Underlying undoes AsCauseOf.
func (c Condition) Underlying() Condition {
	if c.Cause == Unclassified {
		return Untyped(c.Detail)
	}
	c.Code, c.Cause, c.Text = c.Cause, "", ""
	return c
}

// The conditions of any server.
const (
	NoAnswer       Code = "no_answer"
	RefusesCommand Code = "refuses_command" // Detail is the error
	Restarted      Code = "restarted"
	// Unclassified is for a Text that has no code.
	Unclassified Code = "unclassified"
)

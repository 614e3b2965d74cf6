package state

// Code names a kind of Condition. Codes are stored, and shown by the API, so they never change.
type Code string

// Condition says why a server is out, or why a node or a pool waits. Decisions depend on it, and never on the sentence that package
// advice makes of it. The zero value stands for none. Each Code says which of the other fields it uses.
type Condition struct {
	Code Code `json:"code"`
	// Address is the server that the condition names, and Other a second one.
	Address string `json:"address,omitempty"`
	Other   string `json:"other,omitempty"`
	// Name is that of a node, a command or a setting.
	Name string `json:"name,omitempty"`
	// Choice is the server that an operator would probably make the primary.
	Choice string `json:"choice,omitempty"`
	// Keys is the number of keys that are at stake.
	Keys int64 `json:"keys,omitempty"`
	// Gap is that of the replica itself, or of the one at GapAt.
	Gap   Gap    `json:"gap,omitempty"`
	GapAt string `json:"gap_at,omitempty"`
	// OfPrimary is set if a replica stays out because the condition holds for its primary.
	OfPrimary bool `json:"of_primary,omitempty"`
	// Detail is a text from elsewhere, such as the error of a server. It is only ever shown.
	Detail string `json:"detail,omitempty"`
}

// IsZero reports whether there is no condition.
func (c Condition) IsZero() bool { return c.Code == "" }

// The conditions of any server.
const (
	NoAnswer       Code = "no_answer"
	RefusesCommand Code = "refuses_command" // Detail is the error
	Restarted      Code = "restarted"
)

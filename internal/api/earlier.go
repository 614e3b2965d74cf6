package api

import "encoding/json"

// UnknownRequest is the error of a request that a release does not know. The command line compares with it, so it never changes.
const UnknownRequest = "not found"

// Releases up to 0.4.0 answer with a reason, but no condition. These methods add it, so that the command line decides by codes alone.

// UnmarshalJSON implements json.Unmarshaler.
func (s *ServerState) UnmarshalJSON(text []byte) error {
	type plain ServerState
	err := json.Unmarshal(text, (*plain)(s))
	s.Condition = s.Condition.Decoded(s.Reason)
	return err
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *Unusable) UnmarshalJSON(text []byte) error {
	type plain Unusable
	err := json.Unmarshal(text, (*plain)(u))
	u.Condition = u.Condition.Decoded(u.Reason)
	return err
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *ListedServer) UnmarshalJSON(text []byte) error {
	type plain ListedServer
	err := json.Unmarshal(text, (*plain)(s))
	s.Condition = s.Condition.Decoded(s.Reason)
	return err
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Replica) UnmarshalJSON(text []byte) error {
	type plain Replica
	err := json.Unmarshal(text, (*plain)(r))
	r.Condition = r.Condition.Decoded(r.Reason)
	return err
}

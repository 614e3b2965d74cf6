package session

import (
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/wording"
)

// NoteRefused tells the operator that the pool of a key, which may be nil, refuses a transaction or a script. cmd is the command that
// gets the error, or that causes it.
func (s *Session) NoteRefused(cause misfit.Cause, cmd *command.Command, key []byte) {
	source := misfit.Refusal{Cause: cause, Pool: s.Loop.Servers.Snapshot().PoolOf(s.Scope(), key).Name}
	s.ReportRefusal(source, misfit.Example{Command: cmd.Name, Database: s.client.Database}, key, cause.Explain().Reason)
}

// ReportRefusal counts a refusal for the status, and logs it with its key's pattern and its error if that is due. The client may have left.
func (s *Session) ReportRefusal(source misfit.Refusal, example misfit.Example, key []byte, text string) {
	count := s.Loop.Peers.Misfits.Refusals.Note(source, example, s.Loop.Events.Now())
	if count == 0 {
		return
	}
	message, where := "a command on a lock or counter is refused", []any{"pattern", source.Pattern}
	if source.Cause.IsInPool() {
		message, where = "a transaction or script is refused", []any{"pool", source.Pool}
	}
	if example.Script != "" {
		where = append(where, "script", example.Script)
	}
	attributes := append([]any{"command", example.Command, "key", wording.LoggedKey(s.Loop.Log, key), "database", example.Database}, where...)
	attributes = append(attributes, "error", wording.LoggedText(s.Loop.Log, text), "cure", source.Cause.Explain().Cure, "count", count)
	if !s.Gone() {
		attributes = append(attributes, "client", s.RemoteAddr())
	}
	if u := s.User(); u != nil {
		attributes = append(attributes, "user", u.Name)
	}
	s.Loop.Log.Warn(message, attributes...)
}

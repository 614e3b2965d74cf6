package simredis

import (
	"fmt"
	"strings"
)

// skips reports whether a replica leaves out a change of a key in its stream. After one skip, the key misses all further changes without
// an error, because each builds on the value before.
func (s *Server) skips(key string) bool {
	if !s.skipped[key] && s.Skips != nil && s.Skips(key) {
		s.unexpectedErrors++
		s.skipped[key] = true
	}
	return s.skipped[key]
}

// HasSkipped reports whether the server has skipped a command since its last full copy, in any process.
func (s *Server) HasSkipped() bool { return len(s.skipped) > 0 }

// ForgetSkips declares the server's present data correct.
func (s *Server) ForgetSkips() { clear(s.skipped) }

// ResetStats is CONFIG RESETSTAT.
func (s *Server) ResetStats() {
	s.unexpectedErrors, s.fullCopies = 0, 0
	s.resets++
	s.calls = map[string]int{"config|resetstat": s.resets} // in Redis, the durations tell resets apart
}

// writeStats writes the fields of INFO stats.
func (s *Server) writeStats(text *strings.Builder) {
	total := 0
	for _, calls := range s.calls {
		total += calls
	}
	fmt.Fprintf(text, "total_commands_processed:%d\r\nsync_full:%d\r\nunexpected_error_replies:%d\r\n", total, s.fullCopies, s.unexpectedErrors)
}

package resp

import "ringmain/internal/servererr"

// IsUnsupported reports whether the text of an error means that a server will not execute this valid command next time either, because
// it lacks or forbids it. Each service has its own words for this, so only errors that are known to pass do not count.
func IsUnsupported(text string) bool { return servererr.IsUnsupported(text) }

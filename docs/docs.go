// Package docs has the pages of the manual that are part of the program.
package docs

import _ "embed" // for go:embed

// Runbooks is runbooks.md. The dashboard serves it, so that its links fit the release and need no other host.
//
//go:embed runbooks.md
var Runbooks string

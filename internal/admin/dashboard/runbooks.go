package dashboard

import "strings"

// Anchor returns the fragment that leads to a heading of the runbooks, in files/runbooks.html and in other renderings of Markdown.
func Anchor(heading string) string {
	return strings.NewReplacer(",", "", " ", "-").Replace(strings.ToLower(heading))
}

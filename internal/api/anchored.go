package api

// Anchored is an estimate of the keys that a pool does not spread. It names keys, so not everybody may see it.
type Anchored struct {
	// Share is their part of the memory of all keys on their node, from 0 to 1.
	Share float64
	// Prefixes has the largest of those that this proxy has not seen used together with other keys, beginning with the largest.
	Prefixes []AnchoredPrefix
}

// AnchoredPrefix is a candidate for the setting spread. Its Share is as in Anchored.
type AnchoredPrefix struct {
	Text  string
	Share float64
}

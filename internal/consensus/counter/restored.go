package counter

// Restored returns the key and the content of the register with which a counter begins in a new quorum. name is that of package dbkey.
// n is nil for a deleted counter, which needs its register so that it never takes an ordinary key's number again.
func Restored(name string, n *int64) (key, content string) {
	if n == nil {
		return clientRegister + name, firstContent(value{}, "")
	}
	return clientRegister + name, firstContent(value{n: *n, exists: true}, "")
}

// RestoredFences returns the keys of so many registers for fencing numbers, and the content with which they allocate numbers above n.
func RestoredFences(registers int, n int64) (keys []string, content string) {
	return fenceRegisters(registers), firstContent(value{n: n, exists: true}, "")
}

// RestoredText is Restored for a text.
func RestoredText(name, text string) (key, content string) {
	return textRegister + name, firstContent(value{n: 1, exists: true}, text)
}

// firstContent has a ballot of the first epoch that no proposer has, because incarnations are not zero. The ballots and batches of the
// earlier quorum mean nothing here: its proxies refuse servers with another random name.
func firstContent(v value, text string) string {
	first := ballot{n: 1}
	return string(state{value: v, version: 1, text: text}.append(first.append(first.append(nil))))
}

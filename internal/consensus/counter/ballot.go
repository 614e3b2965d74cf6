package counter

import "strconv"

// ballot is the number of an attempt to change a register. A proposer first asks the servers to promise the ballot.
// Then it asks them to accept a new state with this ballot. Two different states of a register never have the same
// ballot.
type ballot struct {
	n  uint64 // each new ballot of a register has a larger n; 0 if there is no ballot yet
	by uint64 // the incarnation of the Engine that the proposer belongs to
}

// ballotLen is the length of an encoded ballot: two hexadecimal numbers of fixed width, in lower case. So scripts can
// compare ballots by their bytes (voting.LuaAbove).
const ballotLen = 16 + 1 + 16

// noBallot is the encoded zero value of ballot. A register contains it until the server accepts a state for the first
// time.
const noBallot = "0000000000000000.0000000000000000"

// A ballot's number n has two parts. The highest bits are the number of an epoch, and the lowest epochBits bits count
// the ballots within this epoch. When a server is repaired, a new epoch begins, and this server refuses the ballots of
// all earlier epochs (see Refill). So a proposer must never reach the next epoch by counting. It uses a new epoch only
// after a server has returned a ballot of this epoch.
const epochBits = 48

// less reports whether b is lower than o. If both numbers n are equal, the incarnations decide.
func (b ballot) less(o ballot) bool { return b.n < o.n || b.n == o.n && b.by < o.by }

func (b ballot) String() string { return string(b.append(make([]byte, 0, ballotLen))) }

// append appends the encoded ballot.
func (b ballot) append(dst []byte) []byte {
	return appendHex(append(appendHex(dst, b.n), '.'), b.by)
}

// addToBallot adds step to the number n of a ballot. ok is false if the result would belong to the next epoch.
func addToBallot(n, step uint64) (sum uint64, ok bool) {
	return n + step, (n+step)>>epochBits == n>>epochBits
}

// appendHex appends n as sixteen hexadecimal digits.
func appendHex(dst []byte, n uint64) []byte {
	const digits = "0123456789abcdef"
	for shift := 60; shift >= 0; shift -= 4 {
		dst = append(dst, digits[n>>shift&15])
	}
	return dst
}

// parseBallot parses an encoded ballot.
func parseBallot(s string) (b ballot, ok bool) {
	if len(s) != ballotLen || s[16] != '.' {
		return b, false
	}
	n, ok1 := parseHex(s[:16])
	by, ok2 := parseHex(s[17:])
	return ballot{n, by}, ok1 && ok2
}

// parseHex parses sixteen lower-case hexadecimal digits.
func parseHex(s string) (n uint64, ok bool) {
	for i := range len(s) {
		c := s[i]
		switch {
		case c >= '0' && c <= '9':
			n = n<<4 | uint64(c-'0')
		case c >= 'a' && c <= 'f':
			n = n<<4 | uint64(c-'a'+10)
		default:
			return 0, false
		}
	}
	return n, len(s) == 16
}

// parseCount parses a decimal number.
func parseCount(s string) (uint64, bool) {
	n, err := strconv.ParseUint(s, 10, 64)
	return n, err == nil
}

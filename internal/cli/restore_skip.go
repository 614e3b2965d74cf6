package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"ringmain/internal/command"
)

// maxRestoredFence leaves room below 2^53, from which on Lua and JSON round a fencing number.
const maxRestoredFence = 1 << 52

// skips says how far a restore moves the numbers of a backup.
type skips struct {
	// all moves the counters that match no rule away from zero, and the fencing numbers up. It is not negative, and nil until it is given.
	all   *int64
	rules []skipRule
}

// skipRule adds a number, which can be negative, to the counters that match a pattern.
type skipRule struct {
	pattern string
	matches func(key []byte) bool
	add     int64
}

// set parses a value of the flag --skip.
func (s *skips) set(text string) error {
	cut := strings.LastIndexByte(text, '=')
	n, err := strconv.ParseInt(text[cut+1:], 10, 64)
	switch {
	case err != nil || cut == 0:
		return errors.New("write a whole number such as 1000000, or a pattern with its own, such as 'counter:stock:*=-500'")
	case cut > 0:
		s.rules = append(s.rules, skipRule{text[:cut], command.NewGlob(text[:cut]).Matches, n})
	case n < 0:
		return errors.New("fencing numbers cannot go back: give counters that count down a pattern, as in 'counter:stock:*=-500'")
	case s.all != nil:
		return errors.New("only one number can stand without a pattern")
	default:
		s.all = &n
	}
	return nil
}

// String identifies the settings.
func (s *skips) String() string {
	text := strconv.FormatInt(*s.all, 10)
	for _, r := range s.rules {
		text += fmt.Sprintf(" %q=%d", r.pattern, r.add)
	}
	return text
}

// counter returns the restored value of a counter, and the index of the first rule that it matches, or -1.
func (s *skips) counter(key string, saved int64) (value int64, rule int, _ error) {
	add, rule := *s.all, -1
	if saved < 0 {
		add = -add
	}
	for i, r := range s.rules {
		if r.matches([]byte(key)) {
			add, rule = r.add, i
			break
		}
	}
	if value = saved + add; add != 0 && (value > saved) != (add > 0) {
		return 0, rule, fmt.Errorf("counter %q is at %d, so adding %d would overflow: give it a number of its own, with --skip 'PATTERN=N'", key, saved, add)
	}
	return value, rule, nil
}

// fence returns the restored fencing number.
func (s *skips) fence(saved int64) (int64, error) {
	if *s.all > max(0, maxRestoredFence-saved) {
		return 0, fmt.Errorf("--skip takes at most %d here, because larger fencing numbers would not be exact. For counters that need more, add --skip 'PATTERN=N'",
			max(0, maxRestoredFence-saved))
	}
	return saved + *s.all, nil
}

package config

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Duration is a time span, written as 250ms, 30s or 1h30m.
type Duration time.Duration

// Units of Duration.
const (
	Millisecond = Duration(time.Millisecond)
	Second      = Duration(time.Second)
	Minute      = Duration(time.Minute)
	Hour        = Duration(time.Hour)
)

// durationUnit matches the last digit of a number and the unit after it, in any spelling: 5min, 5 Minutes or 5M.
var durationUnit = regexp.MustCompile(`(?i)(\d) ?(ms|msec|s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?)(?: |$)`)

// UnmarshalText parses a duration. The unit is required.
func (d *Duration) UnmarshalText(text []byte) error {
	plain := durationUnit.ReplaceAllStringFunc(string(text), func(part string) string {
		unit := strings.TrimSpace(strings.ToLower(part[1:]))
		if strings.HasPrefix(unit, "ms") {
			return part[:1] + "ms"
		}
		return part[:1] + unit[:1]
	})
	v, err := time.ParseDuration(plain)
	if err != nil {
		return valueError{fmt.Errorf("must be a duration such as 250ms, 30s or 1h, is %q", clip(string(text))), durationHint(string(text))}
	}
	*d = Duration(v)
	return nil
}

// MarshalText returns the format that UnmarshalText reads.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// String returns the duration without the units that are zero: 1m, and not 1m0s.
func (d Duration) String() string {
	s := time.Duration(d).String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// HedgeAfter is how long Ringmain waits for the reply to a read before it also sends the read to a second server. It is a
// Duration, or AfterP99.
type HedgeAfter Duration

// AfterP99 stands for the 99th percentile of the response times in the last minute. In the configuration
// file, it is written as p99.
const AfterP99 HedgeAfter = -1

// UnmarshalText parses p99 or a duration.
func (a *HedgeAfter) UnmarshalText(text []byte) error {
	if strings.EqualFold(string(text), "p99") {
		*a = AfterP99
		return nil
	}
	if err := (*Duration)(a).UnmarshalText(text); err != nil {
		return fmt.Errorf("must be p99, or a duration such as 20ms, is %q", clip(string(text)))
	}
	return nil
}

// MarshalText returns the format that UnmarshalText reads.
func (a HedgeAfter) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// String returns p99 or the duration.
func (a HedgeAfter) String() string {
	if a == AfterP99 {
		return "p99"
	}
	return Duration(a).String()
}

// Splitting is a value of Pool.SplitTransactions: a boolean, or plain. No value means something else than false.
type Splitting int

// The values of a Splitting.
const (
	Unset Splitting = iota
	False
	True
	Plain
)

// SplittingOf returns True or False.
func SplittingOf(isOn bool) Splitting {
	if isOn {
		return True
	}
	return False
}

// String returns unset, or the value as in a file.
func (s Splitting) String() string {
	return [...]string{Unset: "unset", False: "false", True: "true", Plain: "plain"}[s]
}

// Size is a number of bytes, written as 64MiB or without a unit.
type Size int64

// Units of Size.
const (
	KiB Size = 1 << 10
	MiB Size = 1 << 20
	GiB Size = 1 << 30
)

var sizeUnits = []struct {
	suffix string
	bytes  Size
}{{"GiB", GiB}, {"MiB", MiB}, {"KiB", KiB}}

var errSize = errors.New("must be a size such as 64MiB (KiB, MiB, GiB, or plain bytes)")

// sizeUnit matches a number with a unit that is a power of 1024, in any spelling. MB is not allowed,
// because it can mean 1,000,000 or 1,048,576 bytes.
var sizeUnit = regexp.MustCompile(`(?i)^(\d+) ?([kmg]i)b?$`)

// UnmarshalText parses a whole number, with or without a unit. Without a unit, it is a number of bytes.
func (s *Size) UnmarshalText(text []byte) error {
	digits, unit := string(text), Size(1)
	if m := sizeUnit.FindStringSubmatch(digits); m != nil {
		digits = m[1]
		for _, u := range sizeUnits {
			if strings.EqualFold(u.suffix, m[2]+"b") {
				unit = u.bytes
			}
		}
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil || n > uint64(math.MaxInt64/unit) {
		return valueError{fmt.Errorf("%w, is %q", errSize, clip(string(text))), sizeHint(string(text))}
	}
	*s = Size(n) * unit
	return nil
}

// MarshalText returns the format that UnmarshalText reads.
func (s Size) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// String returns the size in the largest unit in which it is a whole number.
func (s Size) String() string {
	for _, u := range sizeUnits {
		if s != 0 && s%u.bytes == 0 {
			return strconv.FormatInt(int64(s/u.bytes), 10) + u.suffix
		}
	}
	return strconv.FormatInt(int64(s), 10)
}

// Secret is a text that must stay secret, such as a password. Logs, package fmt and encoders show *** in its
// place. The zero value is an empty text.
type Secret struct {
	// text is a pointer, so that package fmt can never print the text itself. If a Secret is in an unexported field of
	// another type, fmt does not call the method Format, but prints the fields of the Secret. If text were a string,
	// this would show the whole text. For a pointer, fmt shows only an address.
	text *string
	// file is the path of the file that the text was read from, or "" if the text does not come from a file.
	file string
	// previous is the result of Previous, or nil.
	previous *Secret
	// isOptional is set for a previous password, which an empty file takes back.
	isOptional bool
}

// NewSecret returns a secret with this text.
func NewSecret(text string) Secret {
	if text == "" {
		return Secret{}
	}
	return Secret{text: &text}
}

// Reveal returns the secret text.
func (s Secret) Reveal() string {
	if s.text == nil {
		return ""
	}
	return *s.text
}

// File returns the path of the file that the text was read from, or "" if the text does not come from a file.
func (s Secret) File() string { return s.file }

// Reread reads the file of the secret again, and returns the new secret. If the secret does not come from a
// file, it returns s. The error names the file.
func (s Secret) Reread() (Secret, error) {
	if s.file == "" {
		return s, nil
	}
	text, err := secretFile(s.file, s.isOptional)
	if err != nil {
		return s, err
	}
	s.text = &text
	return s, nil
}

const hidden = "***"

// String hides the text.
func (s Secret) String() string { return hidden }

// Format hides the text from every verb of fmt.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, hidden) }

// LogValue hides the text from slog.
func (s Secret) LogValue() slog.Value { return slog.StringValue(hidden) }

// MarshalText hides the text from JSON and similar formats.
func (s Secret) MarshalText() ([]byte, error) { return []byte(hidden), nil }

// MarshalYAML hides the text from YAML.
func (s Secret) MarshalYAML() (any, error) { return hidden, nil }

// UnmarshalText stores the text without any changes.
func (s *Secret) UnmarshalText(text []byte) error {
	*s = NewSecret(string(text))
	return nil
}

// setting matches a secret in a connection string, such as password=…, and everything after it.
var setting = regexp.MustCompile(`(?i)((?:passw|\bpass[_.-]?|pwd|secret|token|auth)[a-z]*=).*`)

// withoutLogin matches the part of a URL after ://, if this part begins with a host, or with a host and a port. Anything
// else could contain a password.
var withoutLogin = regexp.MustCompile(`^(\[[^\]@]*\]|[^:@/\[]+)(:\d*)?([/?].*)?$`)

// clip shortens a value from the configuration for a message, and hides credentials. It hides everything
// before an @, as in redis://user:password@host, and everything after a setting such as password=….
func clip(s string) string {
	const most = 64
	if i := strings.LastIndexByte(s, '@'); i >= 0 && !isUnix(s) {
		scheme, _, isURL := strings.Cut(s[:i], "://")
		if isURL {
			scheme += "://"
		} else {
			scheme = ""
		}
		s = scheme + hidden + s[i:]
	} else if scheme, rest, isURL := strings.Cut(s, "://"); isURL && !withoutLogin.MatchString(rest) {
		s = scheme + "://" + hidden // probably a login without the @ and the host after it
	}
	s = setting.ReplaceAllString(s, "${1}"+hidden)
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "…"
}

package redistest

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"ringmain/resp"
)

// Clock changes the time that a server shows to clients that connect through a relay. Its methods may be called concurrently.
type Clock struct{ ahead atomic.Int64 } // how far the time is ahead of the real time, in nanoseconds

// Clock returns a Clock for new connections. After a call of Step, the relay changes all times that TIME and scripts return
// on these connections. The relay recognises a time by two consecutive elements of a reply, which can be strings or
// integers. The first element is a Unix time in seconds, less than a year away from the real time. The second element is a
// number of microseconds.
func (r *Relay) Clock() *Clock {
	c := &Clock{}
	r.Filter(ToClient, func(*Link) Filter { return c.shift })
	return c
}

// shortened is a script that subtracts milliseconds from the TTL of every key.
const shortened = `for _, key in ipairs(redis.call('KEYS', '*')) do
	local left = redis.call('PTTL', key)
	if left >= 0 then redis.call('PEXPIRE', key, left - ARGV[1]) end
end`

// Step sets the clock of the server s forward by the given duration, or back if the duration is negative. Afterwards, clients
// see the new time, and the TTLs of all keys are shorter or longer, as if somebody had set the server's own clock. The
// duration must be a multiple of a millisecond.
func (c *Clock) Step(s *Server, by time.Duration) error {
	// Change the clock first. Otherwise, a client could see that a key has expired while the clock still shows the old
	// time.
	c.ahead.Add(int64(by))
	_, err := s.Do("EVAL", shortened, 0, by.Milliseconds())
	if err != nil {
		return fmt.Errorf("stepping the clock of %s: %w", s.Addr(), err)
	}
	return nil
}

// shift is the Filter for replies. It changes the times in them.
func (c *Clock) shift(message []byte) []byte {
	ahead := time.Duration(c.ahead.Load())
	if ahead == 0 || len(message) == 0 || message[0] != '*' {
		return message
	}
	return shiftTimes(nil, message, ahead)
}

// shiftTimes appends a copy of the reply to dst, and changes all times in this copy. A time is two elements in a row: seconds
// and microseconds.
func shiftTimes(dst, reply []byte, by time.Duration) []byte {
	n, rest, ok := resp.ArrayHeader(reply)
	if !ok {
		return append(dst, reply...)
	}
	dst = append(dst, reply[:len(reply)-len(rest)]...)
	for n > 0 {
		first, afterFirst, err := resp.Element(rest)
		if err != nil {
			return append(dst, rest...)
		}
		if n > 1 {
			second, afterSecond, err := resp.Element(afterFirst)
			if t, ok := timeOf(first, second); err == nil && ok {
				t = t.Add(by)
				dst = appendLike(dst, first, t.Unix())
				dst = appendLike(dst, second, int64(t.Nanosecond()/1000))
				rest, n = afterSecond, n-2
				continue
			}
		}
		dst = shiftTimes(dst, first, by)
		rest, n = afterFirst, n-1
	}
	return dst
}

const year = 365 * 24 * time.Hour

// timeOf interprets two elements as a time. It returns false if they are not a time.
func timeOf(seconds, micros []byte) (time.Time, bool) {
	s, ok1 := number(seconds)
	m, ok2 := number(micros)
	t := time.Unix(s, m*1000)
	return t, ok1 && ok2 && m >= 0 && m < 1e6 && time.Since(t).Abs() < year
}

// number returns the number in an element, which can be a string or an integer.
func number(element []byte) (int64, bool) {
	if text, ok := resp.Bulk(element); ok {
		return resp.ParseInteger(text)
	}
	return resp.Integer(element)
}

// appendLike appends the number v. It encodes the number with the same type as element.
func appendLike(dst, element []byte, v int64) []byte {
	digits := strconv.FormatInt(v, 10)
	if element[0] == '$' {
		return fmt.Appendf(dst, "$%d\r\n%s\r\n", len(digits), digits)
	}
	return append(fmt.Append(append(dst, element[0]), digits), "\r\n"...)
}

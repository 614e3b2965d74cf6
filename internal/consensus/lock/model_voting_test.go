package lock

import (
	"strconv"
	"strings"

	"ringmain/internal/consensus/voting"
)

// This file has the part of the model for the scripts that package voting sends without a guard. Tests with real servers run the Lua
// versions.

const mendingKey = "__ringmain:mending"

// unguarded executes such a script, which it recognises by a part of its text. ok is false for any other.
func (s *model) unguarded(text string, words []string) (reply string, ok bool) {
	if strings.HasPrefix(text, "local function body()") {
		return "", false
	}
	n, _ := strconv.Atoi(words[0])
	keys, args := words[1:1+n], words[1+n:]
	switch {
	case strings.Contains(text, "DBSIZE"):
		return s.takeMark(args), true
	case keys[0] == voting.RepairKey:
		return s.finishRepair(args), true
	case n == 4:
		return s.initialise(args), true
	case s.value(voting.IdentityKey) != args[0] || s.value(voting.SettingsKey) != args[1]:
		return ":0\r\n", true
	case n == 5: // a proxy adds the terms and the seats
		s.store(voting.TermsKey, args[3], voting.SeatsKey, args[4])
	default: // ringmain quorum change
		delete(s.keys, voting.SeatsKey)
		s.store(voting.IdentityKey, args[3], voting.SettingsKey, args[4], voting.TermsKey, args[5], voting.SeatsKey, args[6])
		s.lengthen(keys[5], args[7])
	}
	s.lengthen(voting.QuarantineKey, args[2])
	return ":1\r\n", true
}

func (s *model) value(key string) string {
	text, _ := s.get(key)
	return text
}

// store stores pairs of a key and a value, unless the value is empty.
func (s *model) store(pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			s.keys[pairs[i]] = entry{value: pairs[i+1]}
		}
	}
}

// lengthen makes a key exist for at least some milliseconds.
func (s *model) lengthen(key, ms string) {
	if d := milliseconds(ms); d.Milliseconds() > max(0, s.pttl(key)) {
		s.set(key, "1", d)
	}
}

// initialise writes an identity if there is none.
func (s *model) initialise(args []string) string {
	if s.value(voting.IdentityKey) != "" {
		return ":0\r\n"
	}
	s.store(voting.IdentityKey, args[0], voting.SettingsKey, args[1], voting.TermsKey, args[4])
	s.lengthen(voting.QuarantineKey, args[2])
	return ":1\r\n"
}

func (s *model) takeMark(args []string) string {
	if s.value(voting.IdentityKey) != "" || s.value(voting.RepairKey) != "" {
		return ":0\r\n"
	}
	s.set(voting.RepairKey, args[0], milliseconds(args[1]))
	s.store(voting.SettingsKey, args[2], mendingKey, args[3])
	return ":1\r\n"
}

func (s *model) finishRepair(args []string) string {
	if s.value(voting.IdentityKey) != "" || s.value(voting.RepairKey) != args[0] {
		return ":0\r\n"
	}
	s.store(voting.IdentityKey, args[1], voting.SettingsKey, args[2], voting.TermsKey, args[4], voting.SeatsKey, args[5], voting.RepairsKey, args[6])
	s.lengthen(voting.QuarantineKey, args[3])
	delete(s.keys, voting.RepairKey)
	delete(s.keys, mendingKey)
	return ":1\r\n"
}

// refill executes a script with the guard of a repair.
func (s *model) refill(script *voting.Script, keys, args []string) string {
	mark := s.value(voting.RepairKey)
	if mark != args[len(args)-1] {
		return "*2\r\n" + encodeBulk("repair") + encodeBulk(mark)
	}
	s.set(voting.RepairKey, mark, voting.RepairHold)
	reply := append([]string{encodeBulk("ok")}, s.body(script, keys[:len(keys)-1], args[:len(args)-1])...)
	return "*" + strconv.Itoa(len(reply)) + "\r\n" + strings.Join(reply, "")
}

// runOnRegisters runs a script of package counter.
func (s *model) runOnRegisters(script *voting.Script, keys, args []string) (reply []string) {
	s.registers.Process = s.runID
	for _, v := range s.registers.Run(script, keys, args) {
		if v.Int != 0 {
			reply = append(reply, ":"+strconv.FormatInt(v.Int, 10)+"\r\n")
		} else {
			reply = append(reply, encodeBulk(v.Text)) // the Set reads both 0 and an empty text as the zero value
		}
	}
	return reply
}

// ask is a voting.Ask for the commands of voting.Change.
func (s *model) ask(args ...any) (any, error) {
	var words []string
	for _, arg := range args {
		text, isText := arg.(string)
		if !isText {
			text = strconv.Itoa(arg.(int))
		}
		words = append(words, text)
	}
	if words[0] != "MGET" {
		return parseInt(s.execute(words)), nil
	}
	values := make([]any, len(words)-1)
	for i, key := range words[1:] {
		if text, ok := s.get(key); ok {
			values[i] = text
		}
	}
	return values, nil
}

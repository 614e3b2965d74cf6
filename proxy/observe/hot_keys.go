package observe

import (
	"math/rand/v2"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/locate"
)

// HotKeys counts the keys of one event loop, and only this loop may use it. A command is counted when its reply is
// complete, because the size of the reply is not known earlier.
type HotKeys struct {
	hotkeys.Recorder
	// sampleKey and sampleArgs are buffers for the sample that is being counted.
	sampleKey  hotkeys.Key
	sampleArgs NoteArgs
	free       []*hotkeys.Choice
}

const (
	// A note is the beginning of a request, and is kept until the reply is complete. If the first key has at most notedKey
	// bytes, the note certainly has the whole key.
	notedKey = 64
	// keptChoices is the maximum number of objects in HotKeys.free.
	keptChoices = 4096
)

// Count counts the keys of a command whose reply is complete. n is the beginning of its request, and choice is the result
// of Choose, or nil. size is the length of the request and the reply, in bytes. Only a sample of all commands is counted
// (see Due), so each counted command stands for several commands.
func (l *HotKeys) Count(now time.Duration, n *Note, choice *hotkeys.Choice, size int) {
	weight := l.Weigh(now, size)
	bytes := weight * float64(size)
	if choice != nil {
		if choice.Keys > 0 {
			l.Add(now, &choice.Key, weight*float64(choice.Keys), bytes)
		}
		return
	}
	a := &l.sampleArgs
	n.Read(a)
	cmd := command.Lookup(a.Args)
	if cmd == nil || !locate.SentByKey(cmd) {
		return
	}
	keys := 0
	for it := cmd.KeyPositions(a.Args); ; keys++ {
		if _, ok := it.Next(); !ok {
			break
		}
	}
	for it := cmd.KeyPositions(a.Args); ; {
		i, ok := it.Next()
		if !ok {
			break
		}
		l.sampleKey.Set(a.Args[i])
		l.Add(now, &l.sampleKey, weight, bytes/float64(keys))
	}
}

// Choose chooses one of a command's keys at random. If the command has a single key, and its note certainly has all of this
// key, Choose returns nil, as it does if cmd is nil.
func (l *HotKeys) Choose(cmd *command.Command, args [][]byte) *hotkeys.Choice {
	if cmd == nil || cmd.Policy == command.Forward && len(cmd.FirstKey(args)) <= notedKey {
		return nil
	}
	choice := l.newChoice()
	chooseKey(choice, cmd, args)
	return choice
}

// ChooseQueued chooses one of the keys of a transaction's command at random. The command has this request, and was itself chosen
// at random from the given number of commands.
func (l *HotKeys) ChooseQueued(cmd *command.Command, request []byte, commands int) *hotkeys.Choice {
	a := &l.sampleArgs
	a.Args = command.ArgumentsOf(a.Args[:0], request)
	choice := l.newChoice()
	chooseKey(choice, cmd, a.Args)
	choice.Keys *= commands
	return choice
}

// chooseKey chooses one of the keys of a request at random, and stores it in choice.
func chooseKey(choice *hotkeys.Choice, cmd *command.Command, args [][]byte) {
	step := 1
	switch cmd.Policy {
	case command.MultiSet:
		step = 2
		fallthrough
	case command.SumInts, command.MultiGet: // there may be many keys, so they are not counted one by one
		choice.Keys = (len(args) - 1) / step
		choice.Set(args[1+step*rand.IntN(choice.Keys)])
	default:
		it := cmd.KeyPositions(args)
		for i, ok := it.Next(); ok && locate.SentByKey(cmd); i, ok = it.Next() {
			choice.Offer(args[i])
		}
	}
}

// newChoice returns a Choice without keys.
func (l *HotKeys) newChoice() *hotkeys.Choice {
	n := len(l.free)
	if n == 0 {
		return new(hotkeys.Choice)
	}
	choice := l.free[n-1]
	l.free, choice.Keys = l.free[:n-1], 0
	return choice
}

// Release keeps a Choice that is no longer used, for another command.
func (l *HotKeys) Release(choice *hotkeys.Choice) {
	if len(l.free) < keptChoices {
		l.free = append(l.free, choice)
	}
}

// FreeUnused frees the memory that is kept for reuse.
func (l *HotKeys) FreeUnused() { l.free = nil }

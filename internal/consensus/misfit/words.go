package misfit

import (
	"bytes"
	"slices"
)

// This file tells from the words in a key what it may be. It does not allocate, so it can run for each command.

var (
	// queueWords are in the keys of Laravel's queues, Sidekiq, Resque, rq, Celery, Bull, BullMQ and the like.
	queueWords = []string{"queue", "queues", "celery", "bull", "bullmq", "sidekiq", "resque", "asynq", "dramatiq", "huey"}
	// jobWords are also usual in cached lists, such as jobs:newest.
	jobWords = []string{"job", "jobs", "task", "tasks"}
)

// HasLockWord reports whether Suggest may have a Glob for a key.
func HasLockWord(key []byte) bool { return hasWord(key, lockWords) }

// HasQueueWord reports whether a list with this name is probably a job queue.
func HasQueueWord(key []byte) bool { return hasWord(key, queueWords) }

// HasJobWord reports whether a list with this name is probably a job queue if clients take its elements one by one.
func HasJobWord(key []byte) bool { return hasWord(key, queueWords) || hasWord(key, jobWords) }

// hasWord reports whether a run of ASCII letters and digits in the first MaxKey bytes of a key is one of words, see isWordOf.
func hasWord(key []byte, words []string) bool {
	start := 0
	for i := range min(len(key), MaxKey) + 1 {
		if i < len(key) && ('a' <= key[i]|0x20 && key[i]|0x20 <= 'z' || '0' <= key[i] && key[i] <= '9') {
			continue
		}
		if isWordOf(key[start:i], words) {
			return true
		}
		start = i + 1
	}
	return false
}

// isWordOf reports whether a run of letters and digits is one of words in any case, or ends with one as jobLock does.
func isWordOf(run []byte, words []string) bool {
	if len(run) == 0 || run[len(run)-1] <= '9' { // most runs are numbers, and no word ends with a digit
		return false
	}
	return slices.ContainsFunc(words, func(w string) bool {
		at := len(run) - len(w)
		begins := at == 0 || at > 0 && run[at] == w[0]-'a'+'A' && 'a' <= run[at-1] && run[at-1] <= 'z'
		return begins && bytes.EqualFold(run[at:], []byte(w))
	})
}

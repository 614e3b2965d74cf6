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

// hasWord reports whether a run of ASCII letters and digits in the first MaxKey bytes of a key is among words, in any case.
func hasWord(key []byte, words []string) bool {
	start := 0
	for i := range min(len(key), MaxKey) + 1 {
		if i < len(key) && ('a' <= key[i]|0x20 && key[i]|0x20 <= 'z' || '0' <= key[i] && key[i] <= '9') {
			continue
		}
		run := key[start:i]
		if slices.ContainsFunc(words, func(w string) bool { return len(w) == len(run) && bytes.EqualFold(run, []byte(w)) }) {
			return true
		}
		start = i + 1
	}
	return false
}

package remote

import (
	"errors"
	"slices"
	"testing"
)

func TestKeysAreCountedAgainIfANoticeArrivesMeanwhile(t *testing.T) {
	const fails = "fails"
	errFailed := errors.New(fails)
	for _, test := range []struct {
		what         string
		reads        []string
		failingCount int // from 1
		counts       []bool
		hasNotice    bool
		err          error
	}{
		{what: "no notice", reads: []string{"", ""}, counts: []bool{false}},
		{what: "a notice from before", reads: []string{"plan"}, counts: []bool{true}, hasNotice: true},
		{what: "a notice meanwhile", reads: []string{"", "plan"}, counts: []bool{false, true}, hasNotice: true},
		{what: "the first read fails", reads: []string{fails}, err: errFailed},
		{what: "the second read fails", reads: []string{"", fails}, counts: []bool{false}, err: errFailed},
		{what: "the first count fails", reads: []string{""}, failingCount: 1, counts: []bool{false}, err: errFailed},
		{what: "the second count fails", reads: []string{"", "plan"}, failingCount: 2, counts: []bool{false, true}, hasNotice: true, err: errFailed},
	} {
		t.Run(test.what, func(t *testing.T) {
			reads := test.reads
			read := func() (notice string, err error) {
				if len(reads) == 0 {
					t.Fatal("the notice is read too often")
				}
				if notice, reads = reads[0], reads[1:]; notice == fails {
					return "", errFailed
				}
				return notice, nil
			}
			var counts []bool
			hasNotice, err := AroundNotice(read, func(hasNotice bool) error {
				if counts = append(counts, hasNotice); len(counts) == test.failingCount {
					return errFailed
				}
				return nil
			})
			if hasNotice != test.hasNotice || !errors.Is(err, test.err) || !slices.Equal(counts, test.counts) {
				t.Errorf("the result is %v, %v, after the counts %v", hasNotice, err, counts)
			}
		})
	}
}

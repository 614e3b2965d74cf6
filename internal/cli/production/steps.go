package production

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A change that machines or applications must agree on has steps. Machines with the files of two neighbouring steps work together, also
// after a restart. So each step can be installed on one machine at a time, and `ringmain install` only has to see that none is skipped.

// step is one edit of the files.
type step struct {
	edit func(*Setup) error
	// does says what the step achieves. then is what the operator has to do before the next one, or "".
	does, then string
}

// The names of changes, as they are stored in changeFile. That of a password's rotation is rotationPrefix and the name of its file.
const (
	changeMoveIn    = "move-in"
	changeTLS       = "tls"
	changeAuthority = "authority"
	changeRaft      = "raft"
	rotationPrefix  = "rotate:"
)

// stepsOf returns the steps of a change, or nil for an unknown name.
func stepsOf(change string) []step {
	if name, isRotation := strings.CutPrefix(change, rotationPrefix); isRotation {
		return passwordSteps(name)
	}
	return map[string][]step{changeMoveIn: moveInSteps, changeTLS: tlsSteps, changeAuthority: authoritySteps, changeRaft: raftSteps}[change]
}

// Progress describes the step that a set-up has just taken.
type Progress struct {
	// Step counts from 1 to Steps. Both are 0 if no step was taken.
	Step, Steps int
	// Does has sentences about its effects, and Then about what the operator has to do before the next step.
	Does, Then []string
}

// IsChanging reports whether a change has further steps.
func (s *Setup) IsChanging() bool { return s.top.has(changeFile) }

// checkNoChange returns an error if a change has further steps.
func (s *Setup) checkNoChange() error {
	if !s.IsChanging() {
		return nil
	}
	_, changes, _ := strings.Cut(strings.TrimSpace(s.top[changeFile].text), "\n")
	return fmt.Errorf("another change is under way (%.200s): apply it, and finish it with --continue", strings.ReplaceAll(changes, "\n", ", "))
}

// Continue takes the next step of the change that is under way.
func (s *Setup) Continue() error {
	if !s.IsChanging() {
		return errors.New("no change is under way, so there is nothing to continue")
	}
	lines := strings.Split(strings.TrimSpace(s.top[changeFile].text), "\n")
	done, err := strconv.Atoi(lines[0])
	if err != nil || done < 1 || len(lines) < 2 || slices.ContainsFunc(lines[1:], func(change string) bool { return stepsOf(change) == nil }) {
		return fmt.Errorf("the file %q is damaged, or from a later version: use the Ringmain that began the change, or go --back", changeFile)
	}
	return s.takeStep(done, lines[1:]...)
}

// takeStep takes the step with an index in each of the changes that has one.
func (s *Setup) takeStep(index int, changes ...string) error {
	p := Progress{Step: index + 1, Does: s.Progress.Does}
	for _, change := range changes {
		steps := stepsOf(change)
		if p.Steps = max(p.Steps, len(steps)); index >= len(steps) {
			continue
		}
		if err := steps[index].edit(s); err != nil {
			return err
		}
		p.Does = append(p.Does, steps[index].does)
		if then := steps[index].then; then != "" && !slices.Contains(p.Then, then) {
			p.Then = append(p.Then, then)
		}
	}
	s.Progress = p
	s.put(StepFile, file{fmt.Sprintln(s.stepCount() + 1), plain})
	s.recordChange(p.Step, changes)
	if p.Step >= p.Steps {
		delete(s.top, changeFile)
		s.forgetNext()
	}
	return nil
}

func (s *Setup) recordChange(done int, changes []string) {
	s.top[changeFile] = file{fmt.Sprintln(done) + strings.Join(changes, "\n") + "\n", plain}
}

func (s *Setup) stepCount() int { return s.first().stepCount() }

// stepCount returns the number in StepFile, or 0 if there is none.
func (f folder) stepCount() int {
	n, _ := strconv.Atoi(strings.TrimSpace(f[StepFile].text))
	return n
}

// next returns a file that an earlier step has prepared.
func (s *Setup) next(name string) (file, error) {
	if !s.top.has(nextFolder + name) {
		return file{}, fmt.Errorf("%s is missing: put it back, or go --back", nextFolder+name)
	}
	return s.top[nextFolder+name], nil
}

func (s *Setup) forgetNext() {
	for name := range s.top {
		if strings.HasPrefix(name, nextFolder) {
			delete(s.top, name)
		}
	}
}

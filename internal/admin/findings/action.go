package findings

import (
	"cmp"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// action is advice, or a part of it, with the values that later decisions need. So nothing has to search its text.
type action struct {
	text  string
	steps advice.Steps
	// link is the first section of the manual that text refers to, as in Finding.Runbook, or "".
	link string
}

// say returns an action without steps.
func say(text string) action { return action{text: text} }

// with adds steps that the text asks for.
func (a action) with(steps advice.Steps) action {
	a.steps |= steps
	return a
}

// between puts words around the text.
func (a action) between(before, after string) action {
	a.text = before + a.text + after
	return a
}

// sentence makes a clause a sentence that begins with the subject, which is "" or ends with a space.
func (a action) sentence(subject string) action {
	a.text = wording.Sentence(subject + a.text)
	return a
}

// join puts spaces between the parts that are not empty.
func join(parts ...action) (whole action) {
	for _, part := range parts {
		if whole.text != "" && part.text != "" {
			whole.text += " "
		}
		whole.text += part.text
		whole.steps |= part.steps
		whole.link = cmp.Or(whole.link, part.link)
	}
	return whole
}

// complete writes the Action and the Runbook of a finding in the reading r, from what its check has said and from its kind's row.
func (f *Finding) complete(r *Reading) {
	todo := f.completed(r, f.todo)
	f.Action, f.Runbook = todo.text, todo.link
	if f.withKeys.text != "" {
		f.withKeys = f.completed(r, f.withKeys)
	}
}

// completed adds the runbook and the notes to what the check has said.
func (f *Finding) completed(r *Reading, todo action) action {
	var pool api.PoolState
	if i := slices.IndexFunc(r.Pools, func(p api.PoolState) bool { return p.Name == f.Pool }); i >= 0 {
		pool = r.Pools[i]
	}
	runsServers := chartRunsServers(r.Site, pool)
	declared := rowOf(f.Kind)
	todo = todo.with(declared.steps)
	needsRunbook := pool.Setup == api.SetupDurable || declared.runbook != "" && !declared.ifDurable
	if needsRunbook && todo.link == "" {
		todo = join(todo, see(runbookAt(r.Site, runsServers, cmp.Or(declared.runbook, changeRunbook))))
		todo.text = strings.TrimSpace(todo.text)
	}
	for _, note := range stepNotes {
		if todo.steps&note.step != 0 && todo.steps&note.unless == 0 {
			todo = join(todo, say(note.textAt(r, runsServers)))
		}
	}
	if usesFlags(r) {
		todo = join(todo, say(withoutFile(f.Text+" "+todo.text, todo.steps)))
	}
	return todo
}

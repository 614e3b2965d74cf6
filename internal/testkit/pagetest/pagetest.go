// Package pagetest reads the examples in a page of the manual, and compares a command's output with what the page shows.
package pagetest

import (
	"regexp"
	"strings"
)

var (
	heading     = regexp.MustCompile(`(?m)^##+ `)
	fencedBlock = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")
	// findingOrRefusal matches the output of a command whose exit status is not 0.
	findingOrRefusal = regexp.MustCompile(`(?m)^(WARNING|CRITICAL|ringmain \w+): `)
	// varyingFigure matches sizes, times, and the work of a move, which may begin again. Other counts must be exact.
	varyingFigure = regexp.MustCompile(`\b\d[\d.]* ?([KMG]iB|m?s)\b|copied \d+|#TS:\d+`)
	// progressLine matches what a command prints while it takes long.
	progressLine = regexp.MustCompile(`(?m)^\[([#.]+|\d+ of \d+ nodes)\] .*|^ringmain \w+: waiting for .*`)
)

// Sections returns the introduction of a page, and by heading, the text of each section that has a block.
func Sections(page string) (introduction string, sections map[string]string) {
	parts := heading.Split(page, -1)
	sections = map[string]string{}
	for _, part := range parts[1:] {
		if title, text, _ := strings.Cut(part, "\n"); fencedBlock.MatchString(text) {
			sections[title] = text
		}
	}
	return parts[0], sections
}

// Block is a fenced block, without the indentation of a list.
type Block struct{ Language, Content string }

// Blocks returns those of a text, in their order.
func Blocks(text string) (blocks []Block) {
	for _, match := range fencedBlock.FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, Block{match[2], strings.ReplaceAll("\n"+match[3], "\n"+match[1], "\n")[1:]})
	}
	return blocks
}

// Step is a line of a console block that begins with "$ ", and the lines below it.
type Step struct{ Command, Output string }

// Steps splits a console block.
func (b Block) Steps() (steps []Step) {
	for _, step := range strings.Split("\n"+b.Content, "\n$ ")[1:] {
		command, output, _ := strings.Cut(step, "\n")
		steps = append(steps, Step{command, output})
	}
	return steps
}

// Matches reports whether a command has printed what the page shows. It must have failed exactly if that is a finding or a refusal.
func Matches(shown, printed string, err error) bool {
	return (err != nil) == findingOrRefusal.MatchString(shown) && outputPattern(shown).MatchString(comparableOutput(printed))
}

// comparableOutput drops what may differ from the page: progress, empty lines, the widths of columns, and varying figures.
func comparableOutput(text string) (lines string) {
	text = progressLine.ReplaceAllString(text, "")
	for line := range strings.Lines(varyingFigure.ReplaceAllString(text, "N")) {
		if words := strings.Fields(line); len(words) > 0 {
			lines += strings.Join(words, " ") + "\n"
		}
	}
	return lines
}

// outputPattern matches the whole of a comparableOutput. On the page, … stands for any text in its line, or alone for any lines.
func outputPattern(want string) *regexp.Regexp {
	pattern := "^"
	for line := range strings.Lines(comparableOutput(want)) {
		if line == "…\n" {
			pattern += `(.*\n)*`
		} else {
			pattern += strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*")
		}
	}
	return regexp.MustCompile(pattern + "$")
}

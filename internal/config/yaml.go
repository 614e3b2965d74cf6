package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"
)

// The largest valid configuration is within these limits.
const (
	maxFile    = 1 << 20 // bytes
	maxNesting = 32
	// maxParts limits the lines, commas and opening brackets, because the parser needs about 1 KiB for each value.
	maxParts = 1 << 16
)

// standIn takes the place of a colon while the library parses. Unicode reserves this code point for such uses.
const standIn = "\ufdd0"

// forLibrary rewrites two spellings that the library refuses. Key prefixes often end with a colon, and need no quotes in
// [cache:, session:] or {prefix: cache:}. And the library reads YAML 1.2, but accepts only the directive of 1.1.
func forLibrary(text string) []byte {
	text = strings.NewReplacer(":,", standIn+",", ":]", standIn+"]", ":}", standIn+"}").Replace(text)
	return version12.ReplaceAll([]byte(text), []byte("%YAML 1.1"))
}

var version12 = regexp.MustCompile(`(?m)^%YAML 1\.2`)

// restoreColons undoes forLibrary in the texts below n.
func restoreColons(n *yaml.Node) {
	n.Value = strings.ReplaceAll(n.Value, standIn, ":")
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			child.Value = strings.TrimSuffix(child.Value, standIn) // {key:} has no value
		}
		restoreColons(child)
	}
}

// ParseYAML returns the only document of a file, or nil if there is none, with the limits and the syntax errors of a configuration.
// The error is a Problem without a file's name, and shows no value.
func ParseYAML(data []byte) (*yaml.Node, error) {
	body, _, problem := readTree(data)
	if problem != nil {
		return nil, *problem
	}
	return body, nil
}

// readTree is ParseYAML with the text of the file, which may be nil after an error.
func readTree(data []byte) (body *yaml.Node, s *fileText, problem *Problem) {
	if len(data) > maxFile {
		return nil, nil, &Problem{Message: fmt.Sprintf("is larger than %v", Size(maxFile))}
	}
	if s, problem = newFileText(data); problem != nil {
		return nil, s, problem
	}
	if problem = s.foreignProblem(); problem != nil {
		return nil, s, problem
	}
	if len(s.lines)+strings.Count(s.text, ",")+strings.Count(s.text, "[")+strings.Count(s.text, "{") > maxParts {
		return nil, s, &Problem{Message: "has too many values or lines: no list can have more than 1000 entries"}
	}
	if i := slices.IndexFunc(s.lines, func(line string) bool { return strings.HasPrefix(line, "%TAG") }); i >= 0 { // they take quadratic time
		return nil, s, &Problem{Line: i + 1, Message: "%TAG is not allowed: delete this line"}
	}
	var documents []yaml.Node
	err := yaml.Load(forLibrary(s.text), &documents, yaml.WithAllDocuments(), yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthValue(maxNesting))))
	if err != nil {
		return nil, s, s.syntaxProblem(err)
	}
	documents = slices.DeleteFunc(documents, func(d yaml.Node) bool { return isOmitted(d.Content[0]) })
	if len(documents) == 0 {
		return nil, s, nil
	}
	if len(documents) > 1 {
		return nil, s, problemAt(&documents[1], "only one YAML document is allowed: remove this ---, or everything from here on")
	}
	body = documents[0].Content[0]
	restoreColons(body)
	if s.aliases, problem = findAliases(body); problem == nil {
		problem = strayBlank(body)
	}
	return body, s, problem
}

// problemAt returns an error with the position of a node.
func problemAt(n *yaml.Node, message string) *Problem {
	return &Problem{Line: n.Line, Column: n.Column, Message: message}
}

// isNull reports whether n is null, ~ or nothing.
func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// isOmitted reports whether nothing is written in the place of n.
func isOmitted(n *yaml.Node) bool { return isNull(n) && n.Value == "" }

// isUnquoted reports whether n is a single value without quotes, | or >.
func isUnquoted(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && n.Style&^yaml.TaggedStyle == 0
}

// scalarText returns the text of a single value, without quotes and escapes. Numbers and booleans stay as they are written, so 0123 can
// be a password. If n is null or no single value, scalarText returns false.
func scalarText(n *yaml.Node) (string, bool) {
	if n.Kind != yaml.ScalarNode || isNull(n) {
		return "", false
	}
	return n.Value, true
}

// entry is a key of a mapping and its value.
type entry struct {
	key       string
	at, value *yaml.Node // at is the node of the key
}

// writtenEntries returns the entries of a mapping without resolving merge keys, or nil if n is not a mapping.
func writtenEntries(n *yaml.Node) (list []entry) {
	if n.Kind == yaml.MappingNode {
		for pair := range slices.Chunk(n.Content, 2) {
			list = append(list, entry{pair[0].Value, pair[0], pair[1]})
		}
	}
	return list
}

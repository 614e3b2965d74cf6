package main

// The test that checks a generated file also writes it. CONTRIBUTING.md lists the files. The chart comes last, because it copies from
// the configuration's schema.

//go:generate go test ./internal/command -run DocsPageIsCurrent -update
//go:generate go test ./internal/config -run Reference -update
//go:generate go test ./internal/admin/dashboard -run RunbooksPageIsCurrent -update
//go:generate go test ./internal/chartfiles -update

package config

import _ "embed" // for Schema

// Schema is the JSON Schema (draft 7) of the configuration file. schema_generate_test.go generates it from the same types
// and comments as docs/reference/configuration.md.
//
//go:embed schema.json
var Schema string

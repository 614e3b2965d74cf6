// Package docs has the tests of the manual.
package docs

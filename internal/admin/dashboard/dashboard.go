// Package dashboard has the web page that shows operators what Ringmain does. The page is part of the binary, and
// loads nothing from other hosts. Its data comes from the API of package admin.
//
// The names of keys, clients and servers can contain any characters, also HTML. So the scripts only add these
// names to the page as text.
package dashboard

import (
	"embed"
	"io/fs"
	"net/http"
	"path"
)

//go:embed files
var files embed.FS

// prefix is the path of the files that the page loads.
const prefix = "/dashboard/"

// policy is the Content-Security-Policy of the page. It allows only the page's own files, and no scripts or
// styles within HTML. In browsers with trusted types, scripts also cannot turn text into HTML.
const policy = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'; " +
	"require-trusted-types-for 'script'; trusted-types 'none'"

// types has the content type for each file extension.
var types = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Page returns the handler for the HTML page itself.
func Page() http.Handler { return file("index.html") }

// Files returns the handlers for the other files that the page loads. The keys are the paths of these files.
func Files() map[string]http.Handler {
	entries, err := fs.ReadDir(files, "files")
	if err != nil {
		panic(err) // the folder is part of the binary
	}
	all := map[string]http.Handler{}
	for _, e := range entries {
		if e.Name() != "index.html" {
			all[prefix+e.Name()] = file(e.Name())
		}
	}
	return all
}

// file returns a handler that sends one of the embedded files.
func file(name string) http.Handler {
	text, err := files.ReadFile("files/" + name)
	if err != nil {
		panic(err) // the file is part of the binary
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		header := w.Header()
		header.Set("Content-Type", types[path.Ext(name)])
		header.Set("Content-Security-Policy", policy)
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("X-Content-Type-Options", "nosniff")
		_, _ = w.Write(text)
	})
}

package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
)

// findFiles looks for all files with a relative path in the configuration. It first looks in the working directory, and
// then in dir, the folder of the configuration file. If a file is in dir, findFiles adds dir to its path. If it is in
// neither folder, findFiles returns an error for this file.
func (c *Config) findFiles(dir string) Problems {
	v := &validator{}
	eachFile(reflect.ValueOf(c), "", func(path, key string, field reflect.Value) {
		isSecret := strings.HasSuffix(key, "password_file") || key == "token_file" || key == "headers_file"
		if found, err := findFile(field.String(), dir, isSecret); err != nil {
			v.problem(join(path, key), "%v", err)
		} else {
			field.SetString(found)
		}
	})
	return v.problems
}

// ParseStaged is Parse for a configuration whose files are not in their places yet. locate gets the path of each file that the
// configuration names, and returns the one to read instead.
func ParseStaged(name string, data []byte, locate func(file string) string) (*Config, error) {
	c, d := decodeFile(data)
	eachFile(reflect.ValueOf(c), "", func(_, _ string, field reflect.Value) {
		if file := field.String(); file != "" {
			field.SetString(locate(file))
		}
	})
	return d.finish(c, name, os.DirFS("/"))
}

// eachFile calls visit for each key that ends in _file, in the part of a configuration that is at path.
func eachFile(value reflect.Value, path string, visit func(path, key string, field reflect.Value)) {
	switch value.Kind() {
	case reflect.Pointer:
		if !value.IsNil() {
			eachFile(value.Elem(), path, visit)
		}
	case reflect.Map:
		for name, one := range value.Seq2() {
			eachFile(one, join(path, name.String()), visit)
		}
	case reflect.Slice:
		for i := range value.Len() {
			eachFile(value.Index(i), fmt.Sprintf("%s[%d]", path, i), visit)
		}
	case reflect.Struct:
		index, keys := fieldsOf(value.Type())
		for _, key := range keys {
			if field := value.Field(index[key]); strings.HasSuffix(key, "_file") {
				visit(path, key, field)
			} else {
				eachFile(field, join(path, key), visit)
			}
		}
	}
}

// findFile returns the path of an existing file. It does not check absolute paths. secret is true if the file should
// contain a secret. In this case, the error shows the name only if the name looks like a path. Otherwise, the name
// could be the secret itself, entered by mistake.
func findFile(name, dir string, secret bool) (string, error) {
	if name == "" || filepath.IsAbs(name) || exists(name) {
		return name, nil
	}
	if strings.Contains(name, "\n") {
		return "", errors.New("must be the path of a file, not its contents")
	}
	inDir := filepath.Join(dir, name)
	if exists(inDir) {
		return inDir, nil
	}
	workingDir, err := filepath.Abs(".")
	if err != nil {
		return name, nil // the file does not exist, so reading it later returns an error
	}
	searched := fmt.Sprintf("in the working directory %s", workingDir)
	if configDir, err := filepath.Abs(dir); err == nil && configDir != workingDir {
		searched += fmt.Sprintf(", nor next to the configuration in %s", configDir)
	}
	shown := fmt.Sprintf("%q: ", clip(name))
	if secret && !looksLikePath(name, dir) {
		shown = "there is "
	}
	if strings.HasPrefix(name, "~") {
		searched += "; ~ is not replaced by a home directory"
	}
	return "", fmt.Errorf("%sno such file %s", shown, searched)
}

// fileName matches the name of a file with an extension.
var fileName = regexp.MustCompile(`^[\w-]+\.[a-z]{2,8}$`)

// looksLikePath reports whether name is clearly a relative path, and not a password that was entered by mistake. This
// is true if its folder exists, or if name is written like the path of a file.
func looksLikePath(name, dir string) bool {
	folder := filepath.Dir(name)
	return fileName.MatchString(name) || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "~/") || strings.Contains(name, `:\`) ||
		folder != "." && (exists(folder) || exists(filepath.Join(dir, folder)))
}

// exists reports whether a file exists. If this is unknown, for example because of missing permissions, the result is
// also true.
func exists(name string) bool {
	_, err := os.Stat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

// Prints the flags that programs define, as JSON, for scripts/kubernetes-settings.ts:
//
//	go run scripts/component-flags.go MODULE=FOLDER… -- PACKAGE.NAME…
//
// NAME is the function that builds a program's command, or a variable that lists flags. This follows the calls in the
// source, so it compiles nothing, and it also finds the hidden and deprecated flags that --help omits.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// These functions may define flags with other names than constants. PrintSections only formats the help, and etcd's
// newConfig loops over the variable ignored.
var indirect = []string{"PrintSections", "newConfig"}

func main() {
	split := slices.Index(os.Args, "--")
	source := newSource(os.Args[1:split])
	found := map[string][]string{}
	for _, root := range os.Args[split+1:] {
		dot := strings.LastIndex(root, ".")
		pkg, err := source.Import(root[:dot])
		if err != nil || pkg.Scope().Lookup(root[dot+1:]) == nil {
			log.Fatalf("%s does not exist", root)
		}
		walk := walker{source: source, flags: map[string]bool{}, seen: map[string]bool{}}
		walk.visit(pkg.Scope().Lookup(root[dot+1:]), nil)
		found[root] = slices.Sorted(maps.Keys(walk.flags))
	}
	if err := json.NewEncoder(os.Stdout).Encode(found); err != nil {
		log.Fatal(err)
	}
}

// source type-checks the packages of the given modules that mention flags. All other imports stay unresolved.
type source struct {
	modules      map[string]string
	files        *token.FileSet
	info         *types.Info
	packages     map[string]*types.Package
	declarations map[types.Object]ast.Node
}

func newSource(pairs []string) *source {
	modules := map[string]string{"flag": filepath.Join(build.Default.GOROOT, "src", "flag")}
	for _, pair := range pairs {
		module, folder, _ := strings.Cut(pair, "=")
		modules[module] = folder
	}
	info := &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{},
		Defs:  map[*ast.Ident]types.Object{},
		Uses:  map[*ast.Ident]types.Object{},
	}
	return &source{modules, token.NewFileSet(), info, map[string]*types.Package{}, map[types.Object]ast.Node{}}
}

func (s *source) Import(path string) (*types.Package, error) {
	if _, isKnown := s.packages[path]; !isKnown {
		s.packages[path] = s.check(path, s.parse(path))
	}
	if s.packages[path] == nil {
		return nil, errors.New("not loaded")
	}
	return s.packages[path], nil
}

func (s *source) parse(path string) (files []*ast.File) {
	module := path
	for module != "." && s.modules[module] == "" {
		module = filepath.Dir(module)
	}
	if module == "." {
		return nil
	}
	folder := s.modules[module] + strings.TrimPrefix(path, module)
	linux := build.Default
	linux.GOOS = "linux"
	pkg, _ := linux.ImportDir(folder, 0)
	texts := map[string][]byte{}
	// The flags for auditing are named after its plugins, and util/feature has the variable for --feature-gates.
	hasFlags := strings.Contains(path, "/audit/") || strings.HasSuffix(path, "/util/feature")
	for _, name := range pkg.GoFiles {
		texts[name] = must(os.ReadFile(filepath.Join(folder, name)))
		hasFlags = hasFlags || bytes.Contains(texts[name], []byte("flag")) || bytes.Contains(texts[name], []byte("Flag"))
	}
	if !hasFlags {
		return nil
	}
	for _, name := range pkg.GoFiles {
		files = append(files, must(parser.ParseFile(s.files, filepath.Join(folder, name), texts[name], 0)))
	}
	return files
}

func (s *source) check(path string, files []*ast.File) *types.Package {
	if len(files) == 0 {
		return nil
	}
	pkg, _ := (&types.Config{Importer: s, Error: func(error) {}}).Check(path, s.files, files, s.info)
	for _, file := range files {
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				s.declarations[s.info.Defs[node.Name]] = node
				return false
			case *ast.ValueSpec:
				s.declarations[s.info.Defs[node.Names[0]]] = node
			}
			return true
		})
	}
	return pkg
}

type walker struct {
	*source
	flags map[string]bool
	seen  map[string]bool
}

// visit collects the flags of a function and of those that it calls. An argument is "" unless it is a constant string.
func (w walker) visit(object types.Object, arguments []string) {
	key := fmt.Sprintf("%p %q", object, arguments)
	if w.seen[key] {
		return
	}
	w.seen[key] = true
	switch declaration := w.declarations[object].(type) {
	case *ast.ValueSpec:
		for _, item := range declaration.Values[0].(*ast.CompositeLit).Elts {
			w.flags[w.evaluate(item, nil)] = true
		}
	case *ast.FuncDecl:
		bound := map[types.Object]string{}
		parameters := object.Type().(*types.Signature).Params()
		for index := range min(parameters.Len(), len(arguments)) {
			bound[parameters.At(index)] = arguments[index]
		}
		w.visitBody(declaration, bound)
	default:
		// A method of an interface, such as that of the feature gates.
		for other := range w.declarations {
			method, isFunction := other.(*types.Func)
			if isFunction && strings.HasPrefix(object.Name(), "AddFlag") && method.Name() == object.Name() &&
				method.Pkg() == object.Pkg() {
				w.visit(method, arguments)
			}
		}
	}
}

func (w walker) visitBody(function *ast.FuncDecl, bound map[types.Object]string) {
	var lookedUp []string
	copiesFlag := false
	ast.Inspect(function, func(node ast.Node) bool {
		// A command runs after its flags are parsed.
		if field, isField := node.(*ast.KeyValueExpr); isField {
			return !strings.Contains(types.ExprString(field.Key), "Run")
		}
		call, isCall := node.(*ast.CallExpr)
		if !isCall {
			return true
		}
		callee, isFunction := w.resolve(call.Fun).(*types.Func)
		if !isFunction || callee.Pkg() == nil {
			return true
		}
		var arguments []string
		for _, argument := range call.Args {
			arguments = append(arguments, w.evaluate(argument, bound))
		}
		name, usage := findParameter(callee, "name"), findParameter(callee, "usage")
		isLibrary := callee.Pkg().Path() == "flag" || callee.Pkg().Path() == "github.com/spf13/pflag"
		// The logging options reach the library through an interface.
		isInterface := w.declarations[callee] == nil && usage >= 0
		switch {
		case !isLibrary && !isInterface:
			w.visit(callee.Origin(), arguments)
		case callee.Name() == "AddFlag" || callee.Name() == "AddGoFlag":
			copiesFlag = true
		case callee.Name() == "Lookup":
			lookedUp = append(lookedUp, arguments[name])
		case name >= 0 && usage >= 0 && arguments[name] != "":
			w.flags[arguments[name]] = true
		case name >= 0 && usage >= 0 && !slices.Contains(indirect, function.Name.Name):
			log.Fatalf("%s: the name of this flag is not a constant", w.files.Position(call.Pos()))
		}
		return true
	})
	// Such a function takes a flag from the global set.
	for _, name := range lookedUp {
		if copiesFlag && name != "" {
			w.flags[name] = true
		}
	}
}

func (w walker) resolve(expression ast.Expr) types.Object {
	switch expression := expression.(type) {
	case *ast.SelectorExpr:
		return w.info.Uses[expression.Sel]
	case *ast.Ident:
		return w.info.Uses[expression]
	}
	return nil
}

func (w walker) evaluate(expression ast.Expr, bound map[types.Object]string) string {
	value := w.info.Types[expression].Value
	if named, isConstant := w.resolve(expression).(*types.Const); isConstant {
		value = named.Val()
	}
	if value != nil && value.Kind() == constant.String {
		return constant.StringVal(value)
	}
	if call, isCall := expression.(*ast.CallExpr); isCall && types.ExprString(call.Fun) == "fmt.Sprintf" {
		format, argument := w.evaluate(call.Args[0], bound), w.evaluate(call.Args[len(call.Args)-1], bound)
		if len(call.Args) == 2 && argument != "" {
			return fmt.Sprintf(format, argument)
		}
	}
	return bound[w.resolve(expression)]
}

func findParameter(function *types.Func, name string) int {
	parameters := slices.Collect(function.Signature().Params().Variables())
	return slices.IndexFunc(parameters, func(parameter *types.Var) bool { return parameter.Name() == name })
}

func must[Value any](value Value, err error) Value {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

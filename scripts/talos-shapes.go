// Prints the keys and types of every Talos configuration document. Run it for a new Talos release:
//
//	go -C parts/talos run ../../scripts/talos-shapes.go > src/clients/talos/shapes.json
//
// It reads the Go types, because the JSON Schema of Talos omits deprecated keys and some kinds.
package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"
	_ "unsafe" // The registry of kinds is an internal package.

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	_ "github.com/siderolabs/talos/pkg/machinery/config/types"
)

//go:linkname listKinds github.com/siderolabs/talos/pkg/machinery/config/internal/registry.Kinds
func listKinds() []string

//go:linkname newDocument github.com/siderolabs/talos/pkg/machinery/config/internal/registry.New
func newDocument(kind, version string) (config.Document, error)

func main() {
	var lines []string
	for _, kind := range listKinds() {
		shape := describe(reflect.TypeOf(must(newDocument(kind, "v1alpha1"))))
		lines = append(lines, fmt.Sprintf("%q:%s", kind, must(json.Marshal(shape))))
	}
	fmt.Printf("{\n%s\n}\n", strings.Join(lines, ",\n"))
}

// describe returns a Shape of src/clients/talos/patch-shapes.ts.
func describe(t reflect.Type) any {
	_, parsesYAML := reflect.PointerTo(t).MethodByName("UnmarshalYAML")
	_, parsesText := reflect.PointerTo(t).MethodByName("UnmarshalText")
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return describe(t.Elem())
	case kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		return []any{describe(t.Elem())}
	case parsesYAML || parsesText || t.String() == "time.Duration":
		return "any"
	case kind == reflect.Map:
		return map[string]any{"*": describe(t.Elem())}
	case kind == reflect.Struct:
		return describeFields(t)
	case kind == reflect.Bool:
		return "boolean"
	case kind == reflect.String:
		return "string"
	case kind >= reflect.Int && kind <= reflect.Float64:
		return "number"
	}
	return "any"
}

func describeFields(t reflect.Type) map[string]any {
	fields := map[string]any{}
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if strings.Contains(options, "inline") {
			maps.Copy(fields, describe(field.Type).(map[string]any))
		} else if field.IsExported() && name != "-" {
			fields[cmp.Or(name, strings.ToLower(field.Name))] = describe(field.Type)
		}
	}
	return fields
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

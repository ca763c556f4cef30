// Package ext lets products that are based on Traefik add fields to its configuration. Traefik itself adds none.
// It is a module of its own in Traefik's repository, and is not published.
package ext

type HTTP struct{}

type Router struct{}

import { expect, it } from "vitest";
import { findRegistry, parseImageName, splitReference } from "./image-name.ts";

it.each([
  ["nginx:1.27", "docker.io", "library/nginx"],
  ["example/web@sha256:ab", "docker.io", "example/web"],
  ["index.docker.io/nginx", "docker.io", "library/nginx"],
  ["localhost/web:1", "localhost", "web"],
  ["Registry.lan:5000/team/web:1@sha256:ab", "registry.lan:5000", "team/web"],
])("%s is on %s", (reference, registry, repository) => {
  expect(findRegistry(reference)).toBe(registry);
  expect(parseImageName(splitReference(reference).name)).toEqual({ registry, repository });
});

import { expect, it } from "vitest";
import { isSshAddress, withScheme } from "./address.ts";

it("distinguishes SSH addresses from others", () => {
  expect(["ssh://git@git.lan/k8s.git", "git@git.lan:tazlab/k8s.git"].filter(isSshAddress)).toHaveLength(2);
  expect(
    ["https://git.lan/k8s.git", "http://git.lan:3080/k8s.git", "file:///srv/k8s.git"].filter(isSshAddress),
  ).toEqual([]);
});

it.each([
  ["git@github.com:me/k8s.git", "ssh://git@github.com/me/k8s.git"],
  ["git@git.lan:/srv/k8s.git", "ssh://git@git.lan/srv/k8s.git"],
  ["ssh://git@git.lan:2222/k8s.git", "ssh://git@git.lan:2222/k8s.git"],
  ["https://git.lan:8443/k8s.git", "https://git.lan:8443/k8s.git"],
  ["file:///srv/k8s.git", "file:///srv/k8s.git"],
])("Flux is given %s as %s", (url, expected) => {
  expect(withScheme(url)).toBe(expected);
});

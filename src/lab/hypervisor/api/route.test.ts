import { describe, expect, it } from "vitest";
import { type Route, matchRoute } from "./route.ts";

const routes: readonly Route[] = [
  { method: "GET", path: "nodes", handle: () => "nodes" },
  { method: "GET", path: "nodes/:host/qemu/:vmid/config", handle: () => "config" },
  { method: "GET", path: "nodes/:host/content/:volume+", handle: () => "volume" },
];

function values(...segments: string[]): Record<string, string> | string | undefined {
  const match = matchRoute(routes, "GET", segments);
  return typeof match === "object" ? Object.fromEntries(match.values) : match;
}

describe("routes", () => {
  it("extract the parameters from a path", () => {
    expect(values("nodes", "pve1", "qemu", "100", "config")).toEqual({ host: "pve1", vmid: "100" });
  });

  it("keep a slash within a segment, and join the remaining segments", () => {
    expect(values("nodes", "pve1", "content", "local:iso/x.iso")).toEqual({
      host: "pve1",
      volume: "local:iso/x.iso",
    });
    expect(values("nodes", "pve1", "content", "local:iso", "x.iso")).toEqual({
      host: "pve1",
      volume: "local:iso/x.iso",
    });
  });

  it("do not match a longer or shorter path, or another method", () => {
    expect(values("nodes", "pve1")).toBeUndefined();
    expect(values("nodes", "pve1", "qemu", "100", "config", "more")).toBeUndefined();
    expect(values("nodes", "pve1", "content")).toBeUndefined();
    expect(matchRoute(routes, "DELETE", ["nodes"])).toBeUndefined();
  });
});

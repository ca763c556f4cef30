import { describe, expect, it } from "vitest";
import { isImageOf } from "../../../formats/proxmox/image-name.ts";

describe("isImageOf", () => {
  it("recognizes the cluster's own images of any version", () => {
    expect(isImageOf("fortress", "local:import/talos-v1.11.5-376567988ad3-fortress.qcow2")).toBe(true);
    // Stored by an earlier version of castle.
    expect(isImageOf("fortress", "local:import/talos-v1.11.5-376567988ad3-fortress.raw")).toBe(true);
    expect(isImageOf("fortress", "local:import/talos-v1.12.0-beta.1-376567988ad3-fortress.qcow2")).toBe(true);
  });

  it("rejects the images of another cluster", () => {
    expect(isImageOf("fortress", "local:import/talos-v1.11.5-376567988ad3-old-fortress.qcow2")).toBe(false);
    expect(isImageOf("fortress", "local:import/fortress.qcow2")).toBe(false);
  });
});

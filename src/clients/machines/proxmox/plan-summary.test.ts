import { describe, expect, it } from "vitest";
import { IMAGE_TYPE, MACHINE_TYPE as VM } from "../address.ts";
import { describeChange, describePlan } from "../plan.ts";
import { summarize } from "./plan-summary.ts";

function machine(name: string, change: Record<string, unknown>, role = "controlplane"): object {
  const before = { name, vm_id: 100, node_name: "pve1", tags: ["castle", role], memory: [{ dedicated: 1 }] };
  return {
    address: `${VM}.${name}`,
    type: VM,
    change: { before, after: before, after_unknown: {}, ...change },
  };
}

function image(host: string, actions: readonly string[]): object {
  return {
    address: `${IMAGE_TYPE}.talos-${host}`,
    type: IMAGE_TYPE,
    change: { actions, before: {}, after: {} },
  };
}

function plan(...changes: object[]): string {
  return JSON.stringify({ format_version: "1.2", resource_changes: changes });
}

describe("summarize", () => {
  it("calls a plan without changes clean", () => {
    const summary = summarize(plan(machine("cp-1", { actions: ["no-op"] })));
    expect(summary).toMatchObject({ clean: true, updates: [], creates: [] });
  });

  it("refuses any update of a machine, and names no computed attribute", () => {
    const before = { name: "cp-1", vm_id: 100, node_name: "pve1", novelty: 1, ipv4_addresses: [] };
    const after = { ...before, novelty: 2, ipv4_addresses: undefined };
    const change = { actions: ["update"], before, after, after_unknown: { ipv4_addresses: true } };
    const { updates, refusal } = summarize(plan(machine("cp-1", change)));
    expect(refusal).toContain("update cp-1 (novelty), but");
    expect(updates.map(describeChange)).toEqual(["novelty 1 → 2"]);
  });

  it.each([
    [["delete"], "destroy cp-1"],
    [["delete", "create"], "replace cp-1"],
    [["create", "delete"], "replace cp-1"],
  ])("refuses %j of a machine, whatever its role", (actions, words) => {
    const after = actions.includes("create") ? { vm_id: 101 } : null;
    expect(summarize(plan(machine("cp-1", { actions, after }))).refusal).toContain(words);
    const worker = summarize(plan(machine("worker-1", { actions, after }, "worker")));
    expect(worker.refusal).toContain(words.replace("cp-1", "worker-1"));
  });

  it("names only the attributes that force a replacement, not the unknown ones", () => {
    const change = {
      actions: ["delete", "create"],
      after: { name: "cp-1", vm_id: 100, node_name: "pve2" },
      after_unknown: { id: true, mac_addresses: true },
      replace_paths: [["node_name"]],
    };
    expect(summarize(plan(machine("cp-1", change))).refusal).toContain("replace cp-1 (node_name), but");
  });

  it("allows the deletion of an image", () => {
    const image = { address: `${IMAGE_TYPE}.talos-pve1`, type: IMAGE_TYPE };
    const summary = summarize(plan({ ...image, change: { actions: ["delete"], before: {}, after: null } }));
    expect(summary.refusal).toBeUndefined();
    expect(summary.destroys).toHaveLength(1);
  });

  it("reports adoptions, which are not clean", () => {
    const summary = summarize(plan(machine("cp-1", { actions: ["no-op"], importing: { id: "pve1/100" } })));
    expect(summary).toMatchObject({ clean: false, updates: [] });
    expect(summary.adopts).toHaveLength(1);
  });
});

it("does not count a host's image among the machines", () => {
  const images = [
    image("pve1", ["delete", "create"]),
    image("pve2", ["delete", "create"]),
    image("pve3", ["delete"]),
  ];
  expect(describePlan(summarize(plan(...images, machine("cp-1", { actions: ["create"] }))))).toBe(
    "1 created, 2 Talos images replaced, 1 Talos image deleted",
  );
});

import { expect, test } from "vitest";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { assertMemory } from "./preflight.ts";

const GIB = 1024 ** 3;

test.for([
  ["five nodes", "", 3.5, 3],
  ["five nodes with the platform", "gitops: {}", 4.75, 4],
  [
    "one node with the platform",
    "gitops: {}\nnodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }",
    2.5,
    2,
  ],
] as const)("the memory check for %s accepts enough and refuses too little", ([, keys, enough, little]) => {
  const castle = parseCastle(`castle: home\nhypervisor: lab\n${keys}`);
  expect(() => assertMemory(castle, enough * GIB)).not.toThrow();
  expect(() => assertMemory(castle, little * GIB)).toThrow(/needs at least .* of memory/);
});

import { expect, it } from "vitest";
import { buildProxmoxCastle, listMistakes } from "../../../test/fixtures/mistakes.ts";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { Secret } from "../../support/secret.ts";
import { parseSpec } from "../parse.ts";
import { NOT_READ, type ReferencedFile } from "../references.ts";
import { warnings } from "../warnings.ts";
import { findMistakes } from "./find-mistakes.ts";

const FILE = `machine: { files: [{ op: create, path: /var/a }] }
---
machine:
  files:
    - { op: create, path: /opt/hunter2 }
`;

function findInFile(file: Partial<ReferencedFile>) {
  const read = { bytes: new Uint8Array(), text: new Secret(FILE), encrypted: false, ...file };
  const spec = buildProxmoxCastle({ patches: '"@a.yaml"', talos: "extensions: [siderolabs/zerotier]" });
  const parsed = parseSpec(spec, "castle.yaml", new Map([["a.yaml", read]]));
  if ("problems" in parsed) throw new Error(parsed.problems[0].message);
  return findMistakes(parsed.castle);
}

it("locates a mistake in its document of a patch file", () => {
  expect(findInFile({}).at(-1)?.source).toMatchObject({
    origin: { file: "a.yaml", line: 3 },
    keys: ["machine", "files", 0, "path"],
  });
});

it("quotes no value of an encrypted patch", () => {
  const found = findInFile({ encrypted: true }).at(-1);
  expect(found?.message).toBe(
    "Talos stops booting when it cannot write ***: it creates files only below /var",
  );
});

it("quotes no key of an encrypted static pod", () => {
  const text = new Secret('machine: { pods: [{ metadata: { annotations: { hunter2: "\\ta\\nb" } } }] }');
  const found = findInFile({ encrypted: true, text }).at(-1);
  expect(found?.message).toMatch(/^[*.]+ of a static pod starts with white space/);
});

it("reports nothing that a locked patch could set", () => {
  expect(findInFile({ encrypted: true, locked: NOT_READ })).toEqual([]);
});

it("only warns of the settings with which an adopted node runs", () => {
  const rest = "adopted: { nodes: { attic-worker-1: { contract: v1.12, platform: nocloud } } }";
  expect(listMistakes({ workers: "cpuType: kvm64", rest })).toEqual([
    expect.stringMatching(/^warning: .*kvm64/),
  ]);
});

it("ignores the hardware and the extensions of a lab's containers", () => {
  const spec =
    "castle: a\nhypervisor: lab\nnodes: { workers: { cpuType: kvm64, extensions: [siderolabs/zfs] } }";
  expect(findMistakes(parseCastle(spec))).toEqual([]);
});

it("lists likely mistakes among the warnings, and certain ones not", () => {
  const patches = "{ machine: { files: [{ op: create, path: /opt/a }, { op: append, path: /var/b }] } }";
  expect(warnings(parseCastle(buildProxmoxCastle({ patches })))).toMatchObject([
    { id: "file-not-writable", message: expect.stringMatching(/^talos\.patches\[0\]: .*\/var\/b/) },
  ]);
});

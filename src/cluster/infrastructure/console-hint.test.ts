import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { parseCastle, PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { describeConsole } from "./console-hint.ts";

it.each([
  [PROXMOX_SPEC, "open the console of home-cp-1 in Proxmox"],
  ["castle: home\nhypervisor: lab", "castle lab logs home-cp-1 shows its console"],
])("the hint fits the hypervisor (%#)", (spec, hint) => {
  const castle = parseCastle(spec);
  expect(castle.nodes.map((node) => describeConsole(castle, node))).toContain(hint);
});

/** Code that only runs for a lab, or checks for one before it mentions a lab command. */
const LAB_ONLY = [
  /^(?:features\/)?lab\//,
  /^cli\/(?:commands|documents)\/lab\b/,
  /^(?:cluster\/hypervisor\/lab|features\/rotate\/flux\/git|features\/up\/render)\.ts/,
  /\/(?:console-hint|missing-workloads|watch-consoles|app\.run|down\.run|rules\/image-pull)\.ts/,
];

it("no message that can appear on Proxmox suggests castle lab", () => {
  const root = new URL("../../", import.meta.url);
  const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter(
    (file) => /(?<!\.test)\.ts$/.test(file) && !LAB_ONLY.some((pattern) => pattern.test(file)),
  );
  expect(files).toContain("clients/machines/proxmox/proxmox-failure.ts");
  const outsideComment = /^(?! *(?:\/?\*|\/\/)).*castle lab /m;
  expect(files.filter((file) => outsideComment.test(readFileSync(new URL(file, root), "utf8")))).toEqual([]);
});

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { throwawayHypervisor } from "../infrastructure/throwaway-hypervisor.ts";
import type { HostContext } from "../context/context.ts";
import { isolateRestoredLab, resolveUplink } from "./lab-uplink.ts";

const LAB = { kind: "lab", lab: "a", hosts: [], datastore: "", imageDatastore: "", bridge: "" } as const;
let cwd: string;
let context: HostContext;

beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-uplink-"));
  ({ context } = fakeTerminal({ cwd }));
});
afterEach(() => rm(cwd, { recursive: true }));

it.each([
  [true, "images"],
  ["images", "images"],
  [false, false],
] as const)(
  "the twin of a lab with internet: %s gets %s, and the loaded images",
  async (internet, expected) => {
    const twin = throwawayHypervisor(
      { name: "a", hypervisor: { ...LAB, internet } },
      { purpose: "twin", hosts: [] },
    );
    expect(await resolveUplink(context, twin)).toEqual({
      ...(await resolveUplink(context, LAB)),
      internet: expected,
    });
  },
);

it("a lab restored from a Proxmox cluster's backup can only pull images, unless the spec allows more", async () => {
  await isolateRestoredLab(context, LAB, "hypervisor: lab");
  expect(await resolveUplink(context, LAB)).toMatchObject({ internet: true });
  await isolateRestoredLab(context, LAB, "hypervisor: { proxmox: { node: pve } }");
  expect(await resolveUplink(context, LAB)).toMatchObject({ internet: "images" });
  expect(await resolveUplink(context, { ...LAB, internet: true })).toMatchObject({ internet: true });
});

it("a lab that restores a backup of physical machines only pulls images", async () => {
  const lab = { ...LAB, lab: "physical" };
  await isolateRestoredLab(context, lab, "hypervisor: { lab: { internet: true } }");
  expect(await resolveUplink(context, lab)).toMatchObject({ internet: true });
  await isolateRestoredLab(context, lab, "hypervisor: none");
  expect(await resolveUplink(context, lab)).toMatchObject({ internet: "images" });
});

it("a different proxy changes the uplink settings, which do not contain its password", async () => {
  const proxied = await resolveUplink(
    { ...context, env: { ...context.env, https_proxy: "me:secret@proxy.invalid" } },
    LAB,
  );
  expect(proxied).not.toEqual(await resolveUplink(context, LAB));
  expect(JSON.stringify(proxied)).not.toContain("secret");
});

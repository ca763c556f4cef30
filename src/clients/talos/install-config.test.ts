import { describe, expect, it } from "vitest";
import { getAt } from "../../spec/config-tree.ts";
import { SYSTEM_DISK_LINK } from "../../spec/identity.ts";
import { findMissingArgs, passKernelArgs, pinInstallDisk, selectImageArgs } from "./install-config.ts";

const withInstall = (install: object) => ({ machine: { install: { image: "i:v1", ...install } } });

describe("the install disk", () => {
  it.each([{ disk: "/dev/sda" }, { diskSelector: { size: ">= 1GB" } }, {}])(
    "is the system disk instead of %j",
    (install) => {
      expect(pinInstallDisk(withInstall(install))).toEqual(withInstall({ disk: SYSTEM_DISK_LINK }));
    },
  );

  it("is also selected in UnattendedInstallConfig, and no other document changes", () => {
    const provisioning = { diskSelector: { match: "disk.size > 0u" }, wipe: true };
    expect(pinInstallDisk({ kind: "UnattendedInstallConfig", provisioning })["provisioning"]).toEqual({
      diskSelector: { match: `"${SYSTEM_DISK_LINK}" in disk.symlinks` },
      wipe: true,
    });
    expect(pinInstallDisk({ kind: "VolumeConfig", provisioning })).toEqual({
      kind: "VolumeConfig",
      provisioning,
    });
    expect(pinInstallDisk({ machine: { type: "worker" } })).toEqual({ machine: { type: "worker" } });
  });
});

describe("kernel arguments", () => {
  const FROM_IMAGE = { grubUseUKICmdline: true };

  it.each([
    ["v1.12.6", {}, FROM_IMAGE],
    ["v1.14.1", { extraKernelArgs: ["a"] }, { extraKernelArgs: ["a"] }],
    ["v1.14.1", { grubUseUKICmdline: false }, { grubUseUKICmdline: false }],
    ["v1.11.5", {}, {}],
    ["v1.11.5", FROM_IMAGE, {}],
  ])("for Talos %s, the install section %j becomes %j", (talos, before, after) => {
    expect(selectImageArgs(withInstall(before), talos)).toEqual(withInstall(after));
  });

  it.each([
    ["v1.14.1", {}, FROM_IMAGE],
    ["v1.11.5", {}, { extraKernelArgs: ["quiet"] }],
    ["v1.11.5", { extraKernelArgs: ["own", "quiet"] }, { extraKernelArgs: ["own", "quiet"] }],
    ["v1.12.6", { extraKernelArgs: ["quiet"] }, FROM_IMAGE],
    ["v1.12.6", { extraKernelArgs: ["own"] }, { extraKernelArgs: ["own", "quiet"] }],
  ])("reach the installer of a node with Talos %s and %j as %j", (talos, before, after) => {
    const passed = passKernelArgs(withInstall(before), talos, ["quiet"]);
    expect(getAt(passed, "machine.install")).toEqual({ image: "i:v1", ...after });
  });

  it.each([
    [["quiet", "a=1"], []],
    [
      ["a=2", "quie"],
      ["a=2", "quie"],
    ],
    [["-console", "b=1", "-b"], []],
    [["-c", "c=1"], ["c=1"]],
  ])("out of %j, %j are reported as missing from the command line", (wanted, missing) => {
    expect(findMissingArgs("talos.platform=nocloud quiet a=1\n", wanted)).toEqual(missing);
  });
});

import { describe, expect, it } from "vitest";
import { fortressOnProxmox as castle } from "../../../test/fixtures/talos/castle.ts";
import type { Adoption, CastleNode, MachinePatch } from "../../spec/castle.ts";
import { known } from "../../spec/known.ts";
import { Secret } from "../../support/secret.ts";
import { sha256 } from "../../support/sha256.ts";
import {
  describeImage,
  installerRepository,
  locateDiskImage,
  nodeSchematicId,
  normalizeSchematic,
  schematic,
  schematicId,
} from "../../clients/talos/schematic.ts";
import { draftInstaller, listImageNotes } from "./draft-image.ts";

const DEFAULTS = { metal: "console=tty0", nocloud: "console=tty1 console=ttyS0 net.ifnames=0" };
const BOOTLOADER = "    bootloader: grub\n";

interface Running {
  readonly platform?: keyof typeof DEFAULTS;
  readonly args?: readonly string[];
  readonly text?: string;
  readonly isReadable?: boolean;
  readonly install?: MachinePatch;
}

function adopt(
  { platform = "nocloud", args = [], text = schematic([], args), isReadable = true, install }: Running,
  more: Partial<Adoption> = {},
) {
  const live = {
    platform,
    schematic: sha256(text),
    schematicText: isReadable ? new Secret(text) : undefined,
    extensions: [],
    secureBoot: false,
    commandLine: new Secret(
      `BOOT_IMAGE=/A/vmlinuz talos.platform=${platform} ${DEFAULTS[platform]} slab_nomerge pti=on ${args.join(" ")}`,
    ),
    config: new Secret(JSON.stringify({ machine: { install } })),
  };
  const entry = draftInstaller(live);
  const adopted = { contract: "v1.12", patches: [], ...entry, ...more };
  const old: CastleNode = { ...known(castle.nodes[0]), extensions: [], adopted };
  const next: CastleNode = { ...old, adopted: { ...adopted, isSuccessor: true } };
  const image = describeImage(castle, next);
  const isCurrent = normalizeSchematic(castle, next, image.schematic) === nodeSchematicId(castle, next);
  return {
    id: live.schematic,
    entry,
    old,
    next,
    image,
    isCurrent,
    notes: listImageNotes(castle, old, live).join("\n"),
  };
}

describe("the image of a successor", () => {
  it("has the schematic's arguments in their order, with repeats", () => {
    const args = ["hugepagesz=1G", "hugepages=4", "hugepagesz=2M", "hugepages=4"];
    const { id, entry, image, notes } = adopt({ args });
    expect(entry).toEqual({ platform: "nocloud", kernelArgs: args });
    expect([image.schematic, notes]).toEqual([id, ""]);
  });

  it("has the configuration's arguments that are in effect, which leave the old machine as it is", () => {
    const install = { extraKernelArgs: ["-selinux", "iommu=pt", "quiet"] };
    const { id, old, image, notes, isCurrent } = adopt({ args: ["iommu=pt"], text: schematic([]), install });
    expect(image.kernelArgs).toEqual(["-selinux", "iommu=pt"]);
    expect([nodeSchematicId(castle, old), isCurrent]).toEqual([id, true]);
    expect(notes).toContain("runs without quiet from");
  });

  it("is the pinned schematic if nothing has to be added", () => {
    const { id, image, notes } = adopt({ text: `customization:\n${BOOTLOADER}` });
    expect([image.schematic, notes]).toEqual([id, ""]);
  });

  it("has the address with the metal platform, and counts as the installer's", () => {
    const { id, next, image, isCurrent, notes } = adopt({
      platform: "metal",
      text: `customization:\n${BOOTLOADER}`,
    });
    expect(image.meta).toContain(next.address);
    expect(locateDiskImage(castle, next).url).toContain(
      `${image.schematic}/${castle.talos.version}/metal-amd64`,
    );
    expect([installerRepository(castle, next), isCurrent]).toEqual([
      `factory.talos.dev/metal-installer/${id}`,
      true,
    ]);
    expect(notes).toMatch(/without bootloader.*sends them to the Image Factory/s);
  });

  it.each([{ isReadable: false }, { install: { image: "registry.invalid/talos:v1" } }])(
    "is due for an upgrade with %j",
    (running) => {
      const { old, next, image, isCurrent } = adopt({ platform: "metal", args: ["quiet"], ...running });
      expect([image.kernelArgs, isCurrent]).toEqual([["quiet"], false]);
      expect(installerRepository(castle, next)).toBe(installerRepository(castle, old));
    },
  );

  it.each([
    ["metal", "ens18", "metal", []],
    ["metal", "eth0", "metal", ["net.ifnames=0"]],
    ["nocloud", "eth0", "nocloud", []],
    ["nocloud", "ens18", "nocloud", ["-net.ifnames"]],
    ["nocloud", "bond0", "metal", ["net.ifnames=0"]],
  ] as const)("keeps the link names of %s with %s, also in upgrades", (old, link, platform, kernelArgs) => {
    const { next, image } = adopt({ platform: old }, { link });
    expect(image).toMatchObject({ platform, kernelArgs });
    expect(installerRepository(castle, next)).toContain(
      `/${platform}-installer/${schematicId([], kernelArgs)}`,
    );
  });

  it.each([
    "talos.config=https://config.invalid/hunter2",
    "talos.config.inline=hunter2",
    "siderolink.api=https://omni.invalid?jointoken=hunter2",
    "talos.environment=https_proxy=me:hunter2@proxy.invalid",
  ])("lacks %s, whose value appears nowhere", (argument) => {
    const { entry, image, notes } = adopt({ args: [argument, "quiet"] });
    expect(image.schematic).toBe(schematicId([], ["quiet"]));
    expect(notes).toContain(`would boot without ${argument.split("=")[0]}`);
    expect(JSON.stringify([entry, image, notes])).not.toContain("hunter2");
  });

  it.each([true, false])(
    "has no identity of the node that it is like (schematic readable: %s)",
    (isReadable) => {
      const args = [
        `ip=${adopt({}).next.address}::192.0.2.1:255.255.255.0::eth0`,
        "talos.hostname=oak",
        "quiet",
      ];
      const running = { args, text: schematic([], args) + BOOTLOADER, isReadable };
      expect(adopt(running).image.kernelArgs).toEqual(args);
      const { next, image } = adopt(running, { like: "oak" });
      expect(image.schematic).toBe(schematicId([], ["quiet"]));
      expect(nodeSchematicId(castle, next)).toBe(image.schematic);
    },
  );
});

import { describe, expect, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { installerRepository, locateBootImage, schematic, schematicId } from "./schematic.ts";

const GUEST_AGENT = "siderolabs/qemu-guest-agent";

describe("schematicId", () => {
  it("is the id that the factory publishes for no extensions", () => {
    expect(schematicId([])).toBe("376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba");
  });

  it("is the id that the factory publishes for the guest agent", () => {
    expect(schematicId([GUEST_AGENT])).toBe(
      "ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515",
    );
  });

  it("is the id that the factory gives kernel arguments", () => {
    expect(schematicId([], ["noapic", "nolapic"])).toMatch(/^9cba8e32753f91a1/);
  });

  it("has kernel arguments first, in their order, and quoted only where YAML needs it", () => {
    const lines = schematic([GUEST_AGENT], ["-console", "console=ttyS0,115200", "ip=::", "3"]).split(/\n */);
    expect(lines.slice(1, 7)).toEqual([
      "extraKernelArgs:",
      "- -console",
      "- console=ttyS0,115200",
      "- 'ip=::'",
      '- "3"',
      "systemExtensions:",
    ]);
  });

  it("does not depend on the order of extensions or on duplicates", () => {
    const other = "siderolabs/iscsi-tools";
    expect(schematicId([GUEST_AGENT, other, other])).toBe(schematicId([other, GUEST_AGENT]));
  });
});

it.each([
  [{ metal: {} }, "metal-installer", "metal-amd64.iso"],
  [
    { metal: { architecture: "arm64" }, secureBoot: true },
    "metal-installer-secureboot",
    "metal-arm64-secureboot.iso",
  ],
] as const)("names the installer and the ISO of the physical machine %j", (settings, installer, file) => {
  const node = { ...settings, extensions: ["siderolabs/amdgpu"] };
  const id = schematicId(node.extensions);
  expect(installerRepository(fortress, node)).toBe(`factory.talos.dev/${installer}/${id}`);
  expect(locateBootImage(fortress, node)).toBe(`https://factory.talos.dev/image/${id}/v1.11.5/${file}`);
});

it("gives a Raspberry Pi the schematic that the factory publishes", () => {
  const metal = { overlay: { name: "rpi_generic", image: "siderolabs/sbc-raspberrypi" } };
  expect(locateBootImage(fortress, { metal, extensions: [] })).toContain(
    "/ee21ef4a5ef808a9b7484cc0dda0f25075021691c8c09a276591eedb638ea1f9/v1.11.5/metal-arm64.raw.xz",
  );
});

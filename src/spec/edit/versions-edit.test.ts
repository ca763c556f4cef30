import { expect, it } from "vitest";
import { lineDifference } from "./line-difference.ts";
import { editVersions } from "./versions-edit.ts";

const edit = (text: string, versions: Parameters<typeof editVersions>[2]) =>
  editVersions(text, "castle.yaml", versions);

it("changes a version and no other byte", () => {
  const text =
    "castle: fortress # mine\r\nhypervisor: lab\r\nkubernetes:\r\n  version: 'v1.33.1'  # until spring\r\n";
  const edited = edit(text, { kubernetes: "v1.34.4" });
  expect(edited.text).toBe(text.replace("v1.33.1", "v1.34.4"));
  expect(edited.castle.kubernetes.version).toBe("v1.34.4");
});

it("adds a version that was a default, and changes nothing the second time", () => {
  const text = "castle: fortress\nhypervisor: lab\n";
  const edited = edit(text, { talos: "v1.12.6" });
  expect(lineDifference(text, edited.text)).toEqual(["+ talos: { version: v1.12.6 }"]);
  expect(edit(edited.text, { talos: "v1.12.6" }).text).toBe(edited.text);
});

it("refuses incompatible versions", () => {
  const text = "castle: fortress\nhypervisor: lab\n";
  expect(() => edit(text, { kubernetes: "v1.26.0" })).toThrow("kubernetes.version is v1.26.0");
});

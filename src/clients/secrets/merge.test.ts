import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { mergeVersions, splitConflict } from "./merge.ts";
import { changeVersion, EMPTY } from "./version.ts";
import type { Version } from "../../formats/secrets/store-file.ts";

const change = (version: Version, values: Record<string, string>, time = 0) =>
  changeVersion(version, new Map(Object.entries(values)), new Date(time));
const readValues = ({ entries }: Version) =>
  Object.fromEntries(Object.entries(entries).map(([name, { value }]) => [name, value]));

describe("a merge of versions", () => {
  it("keeps exactly the values that nobody has replaced, whatever the clocks and the order", () => {
    const edit = fc.record({
      parent: fc.nat(),
      name: fc.constantFrom("value-A", "value-B"),
      time: fc.nat(5),
    });
    fc.assert(
      fc.property(fc.array(edit, { maxLength: 12 }), fc.boolean(), (edits, isReversed) => {
        const versions = [change(EMPTY, { "value-A": "a", "value-B": "b" })];
        const alive = new Set(["a", "b"]);
        for (const [index, { parent, name, time }] of edits.entries()) {
          const base = versions[parent % versions.length] ?? EMPTY;
          alive.add(String(index)).delete(readValues(base)[name] ?? "");
          versions.push(change(base, { [name]: String(index) }, time));
        }
        const all = isReversed ? versions.toReversed() : versions;
        const choices = new Map(mergeVersions(all).conflicts.map(({ name }) => [name, 0]));
        const { version } = mergeVersions(all, { choices });
        expect(new Set(Object.values(readValues(version)))).toEqual(alive);
        expect(mergeVersions([...all, version])).toEqual({ version, conflicts: [] });
      }),
    );
  });

  it("knows a value that was set again from the first time that it was set", () => {
    const base = change(change(EMPTY, { "ca-rotation": "{}" }), { "ca-rotation": "begun" });
    const merge = mergeVersions([change(base, { "value-A": "a" }), change(base, { "ca-rotation": "{}" })]);
    expect([readValues(merge.version), merge.conflicts]).toEqual([
      { "ca-rotation": "{}", "value-A": "a" },
      [],
    ]);
  });

  it("takes a rotated CA with its credentials, even without a lineage and against the clock", () => {
    const old = change(EMPTY, { "talos-secrets": "old", talosconfig: "old", "sops-age-key": "A" }, 2000);
    const values = {
      "talos-secrets": "new",
      "former-talos-secrets-1": "old",
      talosconfig: "new",
      "sops-age-key": "B",
      "former-sops-keys": "A",
    };
    const merge = mergeVersions([old, change(EMPTY, values, 1000)]);
    expect([readValues(merge.version), merge.conflicts]).toEqual([values, []]);
  });

  it("joins lists of keys without the replaced ones, and takes the later certificate", () => {
    const base = change(EMPTY, { "sops-own-keys": "A" });
    const { version, conflicts } = mergeVersions([
      change(base, { "sops-own-keys": "A\nB", "certificate-blog": "earlier", generation: "10" }, 1000),
      change(
        base,
        { "sops-own-keys": "C", "former-sops-keys": "A", "certificate-blog": "later", generation: "9" },
        2000,
      ),
    ]);
    expect(conflicts).toEqual([]);
    expect(readValues(version)).toMatchObject({
      "sops-own-keys": "B\nC",
      "certificate-blog": "later",
      generation: "10",
    });
  });

  it("does not mix the credentials of two clusters", () => {
    const versions = ["one", "two"].map((id, index) =>
      change(
        EMPTY,
        { "talos-secrets": id, kubeconfig: id, [`former-talos-secrets-${id}`]: `${id} before` },
        1000 * index,
      ),
    );
    expect(mergeVersions(versions).conflicts).toMatchObject([{ name: "talos-secrets" }]);
    const { version } = mergeVersions(versions, { choices: new Map([["talos-secrets", 0]]) });
    expect(readValues(version)).toMatchObject({ "talos-secrets": "one", kubeconfig: "one" });
    expect(readValues(version)).not.toHaveProperty("former-talos-secrets-two");
  });
});

it("splits a text with several conflicts, a base, and Windows line ends", () => {
  const lines =
    "a,<<<<<<< HEAD,b,||||||| base,x,=======,B,>>>>>>> main,c,<<<<<<< HEAD,d,=======,>>>>>>> main";
  expect(splitConflict(lines.replaceAll(",", "\r\n"))).toEqual(["a\nb\nc\nd", "a\nB\nc"]);
});

import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { toBytes, GitRemote } from "../../../test/fixtures/git-remote.ts";
import { blobId } from "./blob-id.ts";
import { parseRecord, renderRecord } from "./folder-record.ts";
import { type GeneratedFolder, findHandEdits, publishFolder } from "./generated-folder.ts";
import type { Repository } from "./repository.ts";

let remote: GitRemote;
let repository: Repository;

const PATH = "clusters/fortress/castle";
const OVERRIDE = "clusters/fortress/overrides/traefik/kustomization.yaml";

function folderOf(files: Record<string, string>): GeneratedFolder {
  return {
    path: PATH,
    files: new Map(Object.entries(files).map(([path, text]) => [path, toBytes(text)])),
    scaffolds: new Map([[OVERRIDE, toBytes("kind: Component\n")]]),
  };
}

const publish = (files: Record<string, string>, overwrite = false) =>
  publishFolder(repository, folderOf(files), { message: "castle: platform\n", overwrite });

const moved = (path: string) => path.replace("clusters/fortress", "racks/one");

const files = { "traefik/deployment.yaml": "replicas: 2\n", "metallb/pool.yaml": "a: 1\n" };

describe("the generated folder", () => {
  beforeEach(async () => {
    remote = await GitRemote.create();
    repository = await remote.open();
  });

  afterEach(() => remote.remove());

  it("is written completely, with its record and scaffolds, and is unchanged the second time", async () => {
    await remote.commit({ "README.md": "mine\n" });
    expect(await publish(files)).toMatchObject({ kind: "pushed" });
    expect([...(await remote.tree()).keys()]).toEqual([
      "README.md",
      `${PATH}/.castle.json`,
      `${PATH}/metallb/pool.yaml`,
      `${PATH}/traefik/deployment.yaml`,
      OVERRIDE,
    ]);
    expect(await publish(files)).toMatchObject({ kind: "unchanged" });
  });

  it("moves its overrides, other files and hand edit detection along when its path changes", async () => {
    await publish(files);
    await remote.commit({ [OVERRIDE]: "patches: [mine]\n", "clusters/fortress/apps/mine.yaml": "1\n" });
    const { scaffolds, ...folder } = folderOf({ "traefik/deployment.yaml": "replicas: 3\n" });
    const wish: GeneratedFolder = {
      ...folder,
      path: moved(PATH),
      scaffolds: new Map([...scaffolds].map(([path, text]) => [moved(path), text])),
      preserved: {
        isIn: () => true,
        put: (wanted, there) => Buffer.concat([wanted, toBytes("# was "), there]),
      },
      renamed: new Map([PATH, "clusters/fortress/overrides"].map((path) => [path, moved(path)] as const)),
    };
    const options = { message: "castle: platform\n", overwrite: false };
    expect(await publishFolder(repository, wish, options)).toMatchObject({ kind: "pushed" });
    const tree = await remote.tree();
    expect([...tree.keys()]).toEqual([
      "clusters/fortress/apps/mine.yaml",
      moved(`${PATH}/.castle.json`),
      moved(`${PATH}/traefik/deployment.yaml`),
      moved(OVERRIDE),
    ]);
    expect(tree.get(moved(OVERRIDE))).toContain(blobId(toBytes("patches: [mine]\n")));
    const text = "replicas: 3\n# was replicas: 2\n";
    expect(tree.get(moved(`${PATH}/traefik/deployment.yaml`))).toContain(blobId(toBytes(text)));
    // Once castle has written there, former names do not matter any more.
    await remote.commit({ "clusters/fortress/overrides/late.yaml": "1" });
    expect(await publishFolder(repository, wish, options)).toMatchObject({ kind: "pushed" });
    expect([...(await remote.tree()).keys()]).toContain("clusters/fortress/overrides/late.yaml");
  });

  it("gets updates and removals, and its scaffolds are never overwritten", async () => {
    await publish(files);
    await remote.commit({ [OVERRIDE]: "kind: Component\npatches: []\n", "other/x.yaml": "1" });
    expect(await publish({ "traefik/deployment.yaml": "replicas: 3\n" })).toMatchObject({ kind: "pushed" });
    const tree = await remote.tree();
    expect(tree.has(`${PATH}/metallb/pool.yaml`)).toBe(false);
    expect(tree.get(OVERRIDE)).toContain(blobId(toBytes("kind: Component\npatches: []\n")));
    expect(tree.has("other/x.yaml")).toBe(true);
  });

  it("shows a hand edit, keeps it, and overwrites it on request", async () => {
    await publish(files);
    await remote.commit({
      [`${PATH}/traefik/deployment.yaml`]: "replicas: 9\n",
      [`${PATH}/metallb/pool.yaml`]: undefined,
      [`${PATH}/mine.yaml`]: "own: true\n",
    });
    const commits = await remote.commits();
    const answer = await publish({ ...files, "new.yaml": "n\n" });
    if (answer.kind !== "handEdited") throw new Error(`it is ${answer.kind}`);
    expect(answer.edits).toEqual([
      { path: `${PATH}/metallb/pool.yaml`, change: "removed" },
      { path: `${PATH}/mine.yaml`, change: "added" },
      { path: `${PATH}/traefik/deployment.yaml`, change: "edited" },
    ]);
    expect(answer.diff).toContain("-replicas: 2\n+replicas: 9");
    expect(answer.diff).toContain("+own: true");
    expect(answer.diff).toContain("-a: 1");
    expect(await remote.commits()).toBe(commits);

    expect(await publish(files, true)).toMatchObject({ kind: "pushed" });
    const tree = await remote.tree();
    expect(tree.has(`${PATH}/mine.yaml`)).toBe(false);
    expect(tree.get(`${PATH}/traefik/deployment.yaml`)).toContain(blobId(toBytes("replicas: 2\n")));
    expect(await publish(files)).toMatchObject({ kind: "unchanged" });
  });

  it("treats files that existed before castle's first write as hand edits", async () => {
    await remote.commit({ [`${PATH}/old.yaml`]: "x\n", [`${PATH}/metallb/pool.yaml`]: "a: 1\n" });
    expect(await publish(files)).toMatchObject({
      kind: "handEdited",
      edits: [{ path: `${PATH}/old.yaml`, change: "added" }],
    });
  });

  it("treats changed line endings as a hand edit until they are changed back", async () => {
    await publish(files);
    await remote.commit({ [`${PATH}/metallb/pool.yaml`]: "a: 1\r\n" });
    expect(await publish(files)).toMatchObject({ kind: "handEdited" });
    await remote.commit({ [`${PATH}/metallb/pool.yaml`]: "a: 1\n" });
    expect(await publish(files)).toMatchObject({ kind: "unchanged" });
  });

  it("shows a hand edit even if the repository was recreated", async () => {
    await publish(files);
    const record = renderRecord(folderOf({ ...files, "metallb/pool.yaml": "never seen\n" }).files);
    await remote.commit({ [`${PATH}/.castle.json`]: record });
    const answer = await publish({ ...files, "metallb/pool.yaml": "a: 2\n" });
    expect(answer).toMatchObject({ kind: "handEdited", diff: expect.stringContaining("+a: 1") });
  });

  it("can be written by two clusters of one repository at the same time", async () => {
    const other = await remote.open();
    const [one, two] = await Promise.all([
      publish(files),
      publishFolder(
        other,
        { ...folderOf(files), path: "clusters/keep/castle" },
        { message: "m", overwrite: false },
      ),
    ]);
    expect([one.kind, two.kind]).toEqual(["pushed", "pushed"]);
    const tree = await remote.tree();
    expect(tree.has("clusters/keep/castle/.castle.json") && tree.has(`${PATH}/.castle.json`)).toBe(true);
  });
});

const entriesOf = (found: ReadonlyMap<string, Uint8Array>) =>
  [...found].map(([path, text]) => ({ path, mode: "100644", id: blobId(text) }));

const same = (a: Uint8Array | undefined, b: Uint8Array | undefined) =>
  a !== undefined && b !== undefined && Buffer.compare(a, b) === 0;

describe("hand edits", () => {
  const content = fc.string({ maxLength: 6 }).map(toBytes);
  const names = fc.constantFrom("a", "b", "c/d", "ü");
  const tree = fc.dictionary(names, content).map((found) => new Map(Object.entries(found)));

  it("are never reported in the files that castle wrote last", () => {
    fc.assert(
      fc.property(tree, tree, (last, wanted) => {
        const record = parseRecord(renderRecord(last).toString());
        expect(findHandEdits(wanted, entriesOf(last), record)).toEqual([]);
      }),
    );
  });

  it("are always reported if a file matches neither the written nor the wanted content", () => {
    fc.assert(
      fc.property(tree, tree, tree, (last, wanted, there) => {
        const seen = findHandEdits(wanted, entriesOf(there), parseRecord(renderRecord(last).toString()));
        const expected = [...new Set([...there.keys(), ...last.keys()])].filter((path) =>
          there.has(path)
            ? !same(there.get(path), last.get(path)) && !same(there.get(path), wanted.get(path))
            : wanted.has(path),
        );
        expect(seen.map(({ path }) => path)).toEqual(expected.toSorted());
      }),
    );
  });

  it("include a file that became a link, and a damaged record counts as empty", () => {
    expect(parseRecord("not json")).toEqual(new Map());
    expect(parseRecord(undefined)).toEqual(new Map());
    const wanted = new Map([["a", toBytes("x")]]);
    const link = { path: "a", mode: "120000", id: blobId(toBytes("x")) };
    expect(findHandEdits(wanted, [link], new Map([["a", link.id]]))).toEqual([
      { path: "a", change: "edited" },
    ]);
  });

  it("are tracked in a record that does not depend on the order of the files", () => {
    const [one, two] = [toBytes("1"), toBytes("2")];
    expect(
      renderRecord(
        new Map([
          ["a", one],
          ["b", two],
        ]),
      ),
    ).toEqual(
      renderRecord(
        new Map([
          ["b", two],
          ["a", one],
        ]),
      ),
    );
  });
});

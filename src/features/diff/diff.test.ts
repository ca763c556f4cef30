import { existsSync, readdirSync, truncateSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { describe, expect, it } from "vitest";
import { type Case, expectReport } from "../../../test/fixtures/diff-cases.ts";
import { define } from "../../../test/fixtures/doctor-cases.ts";
import {
  app,
  claim,
  configMap,
  createHistory,
  type Edits,
  listResources,
  SHOP,
} from "../../../test/fixtures/flux-files.ts";

const ORDERS = { "shop/orders.yaml": claim("shop/orders") };
const APP = "clusters/home/shop.yaml";

function branch(onMain: Edits, onBranch: Edits, start: Edits = {}) {
  const repository = createHistory({ ...SHOP, ...start }, onMain);
  repository.git("switch", "-c", "old", "main~1");
  repository.edit(onBranch);
  return repository;
}
const list = (first: string, last: string) => `resources:\n${first}- a.yaml\n- b.yaml\n- c.yaml\n${last}`;

describe("an outdated branch", () => {
  const LISTED = {
    "shop/kustomization.yaml": list("", "- orders.yaml\n"),
    ...Object.fromEntries(["a", "b", "c"].map((name) => [`shop/${name}.yaml`, configMap(`shop/${name}`)])),
    ...ORDERS,
  };
  const ADDS_ENTRY = { "shop/kustomization.yaml": list("- settings.yaml\n", "- orders.yaml\n") };
  const DROPS_ENTRY = { "shop/kustomization.yaml": list("", "") };

  it.for<readonly [string, Edits, Edits, Edits, number, RegExp]>([
    [
      "removes an owner that has gained a claim",
      ORDERS,
      { [APP]: undefined },
      {},
      3,
      /shop\/orders: deleted/,
    ],
    ["renames it", ORDERS, { [APP]: app("store", "shop") }, {}, 3, /shop\/orders: recreated/],
    [
      "is harmless",
      ORDERS,
      { "shop/more.yaml": configMap("shop/more") },
      {},
      0,
      /merge .* 1 file changed[^]*Found (?:no data loss or blocking problem: )?1 changed object/,
    ],
    ["edits another line of the same file", ADDS_ENTRY, DROPS_ENTRY, LISTED, 3, /shop\/orders: deleted/],
    [
      "edits a file that has moved",
      { "shop/orders.yaml": undefined, "shop/data/orders.yaml": claim("shop/orders") },
      { "shop/orders.yaml": claim("shop/orders", "volumeMode: Block") },
      ORDERS,
      3,
      /volumeMode cannot change/,
    ],
    [
      "has a conflict",
      ORDERS,
      { "shop/orders.yaml": "a: b" },
      {},
      3,
      /File shop\/orders.yaml: .*git merge main/,
    ],
    ["has a conflict in its notes", { "a.md": "1" }, { "a.md": "2" }, {}, 0, /File a.md: .*git merge main/],
  ])("that %s", async ([, onMain, onBranch, start, exit, pattern]) => {
    const { run, cwd } = branch(onMain, onBranch, start);
    const files = readdirSync(cwd, { recursive: true });
    expect(await run("diff")).toEqual({ exit, stdout: expect.stringMatching(pattern) });
    expect(readdirSync(cwd, { recursive: true })).toEqual(files);
  });

  it("is merged without the repository's merge driver", async () => {
    const { run, git, home } = branch(ADDS_ENTRY, DROPS_ENTRY, {
      ...LISTED,
      ".gitattributes": "* merge=own",
    });
    git("config", "merge.own.driver", `touch ${home}/ran`);
    expect((await run("diff")).stdout).toContain("shop/orders: deleted");
    expect(existsSync(join(home, "ran"))).toBe(false);
  });

  it("is unknown where an older Git would have to merge a file", async () => {
    const { run, home, env } = branch(ADDS_ENTRY, { ...DROPS_ENTRY, "shop/a.yaml": "" }, LISTED);
    const script = `case "$*" in *merge-tree*) exit 129;; esac\nPATH='${env.PATH}' exec git "$@"`;
    writeFileSync(join(home, "git"), `#!/bin/sh\n${script}\n`, { mode: 0o700 });
    env.PATH = home + delimiter + env.PATH;
    expect(await run("diff")).toEqual({
      exit: 3,
      stdout: expect.stringMatching(
        /ConfigMap shop\/a: removed[^]*File shop\/kustomization.yaml: .*git merge/,
      ),
    });
  });
});

describe("a base that does not build", () => {
  const LIST = "shop/kustomization.yaml";
  const BUILDS = { ...ORDERS, [LIST]: listResources("settings.yaml", "orders.yaml") };
  const BREAKS = { "shop/orders.yaml": undefined };
  const REPAIRS = { [LIST]: listResources("settings.yaml") };
  const DELETED = /PersistentVolumeClaim shop\/orders: deleted/;
  const NESTED = {
    "clusters/home/kustomization.yaml": listResources("sync.yaml", "shop.yaml"),
    ...ORDERS,
  };
  const colors = Array.from({ length: 25 }, (_, at) => ({ "notes.md": `${at}` }));
  const UNLISTS = { "clusters/home/kustomization.yaml": listResources("sync.yaml") };

  it.for<Case>([
    [
      "the first report names the loss",
      [BUILDS, BREAKS],
      3,
      /Fix: .*delete.* PersistentVolumeClaim shop\/orders/,
    ],
    [
      "also behind a Kustomization",
      [NESTED, { [APP]: undefined }],
      3,
      /Fix: .*PersistentVolumeClaim shop\/orders/,
    ],
    [
      "also if only a patch is left",
      [BUILDS, { [LIST]: `${REPAIRS[LIST]}patches: [{path: orders.yaml}]` }],
      3,
      /Fix: .*remove the patch.* PersistentVolumeClaim shop\/orders/,
    ],
    ["the entry is removed", [BUILDS, BREAKS, REPAIRS], 3, DELETED],
    ["many commits later", [BUILDS, BREAKS, ...colors, REPAIRS], 3, DELETED],
    ["the file is restored", [BUILDS, BREAKS, ORDERS], 0, /runs Kustomization flux-system\/shop from/],
    [
      "it returns with another mode",
      [BUILDS, BREAKS, { "shop/orders.yaml": claim("shop/orders", "volumeMode: Block") }],
      3,
      /volumeMode cannot/,
    ],
    [
      "the entry had no data",
      [BUILDS, { "shop/settings.yaml": undefined }, { [LIST]: listResources("orders.yaml") }],
      0,
    ],
    [
      "the owner of a deleted folder is removed",
      [ORDERS, { shop: undefined }, { [APP]: undefined }],
      3,
      DELETED,
    ],
    [
      "folder, owner, and entry go in three commits",
      [NESTED, { shop: undefined }, { [APP]: undefined }, UNLISTS],
      3,
      DELETED,
    ],
    [
      "a claim came and goes while nothing is applied",
      [
        REPAIRS,
        { ...ORDERS, [LIST]: listResources("settings.yaml", "orders.yaml", "typo.yaml") },
        { ...REPAIRS, ...BREAKS },
      ],
      0,
    ],
    [
      "the owner has never built",
      [
        { [APP]: "" },
        { [APP]: app("shop", "shop"), [LIST]: listResources("settings.yaml", "orders.yaml") },
        REPAIRS,
      ],
      0,
    ],
    [
      "no commit builds",
      [{ [LIST]: BUILDS[LIST] }, REPAIRS],
      3,
      /\? Kustomization flux-system\/shop: .*orders.yaml/,
    ],
    ["no commit builds, and the file is added", [{ [LIST]: BUILDS[LIST] }, ORDERS], 0],
    [
      "no commit builds, and a typo is corrected",
      [{ ...ORDERS, [LIST]: listResources("settings.yaml", "ordres.yaml") }, { [LIST]: BUILDS[LIST] }],
      0,
    ],
  ])("%s", (one) => expectReport(one));
});

const bucket = (name: string, policy: string) => ({
  "shop/bucket.yaml":
    define("objectstorage.k8s.io/v1alpha1", "BucketClaim")(`shop/${name}`, "bucketClassName: fast") +
    `---\n{apiVersion: objectstorage.k8s.io/v1alpha1, kind: BucketClass, metadata: {name: fast}, deletionPolicy: ${policy}}\n`,
});
const keys = (value: string) => ({
  "shop/settings.yaml": configMap(
    "shop/settings",
    Array.from({ length: 50 }, (_, at) => `k${at}: ${value}`).join(),
  ),
});

describe("the report", () => {
  const UNUSED = { "old/orders.yaml": claim("old/orders") };
  const TERRAFORM = { "apps.tf": 'resource "argocd_application" "all" {\n  for_each = var.apps\n}\n' };
  const BESIDE_REMOTE = {
    "shop/kustomization.yaml": listResources("remote", "own"),
    "shop/remote/kustomization.yaml": listResources("https://git.example.org/base"),
    "shop/own/kustomization.yaml": listResources(),
  };
  const setNamespace = (folder: "shop" | "shop/own" | "shop/remote") => {
    const path = `${folder}/kustomization.yaml` as const;
    return [BESIDE_REMOTE, { [path]: `${BESIDE_REMOTE[path]}namespace: shop` }];
  };
  /** Flux's own Kustomization lists the files of the folder above it. */
  const above = (...files: string[]) => ({
    "clusters/home/sync.yaml": "",
    "clusters/home/flux/sync.yaml": app("flux-system", "clusters/home/flux"),
    "clusters/home/flux/kustomization.yaml": listResources("sync.yaml", ...files),
    "clusters/home/old.yaml": app("old", "old"),
    "old/inner.yaml": app("inner", "inner"),
    "shop/inner.yaml": app("inner", "inner"),
    "inner/map.yaml": configMap("shop/inner"),
    ...UNUSED,
  });

  it.for<Case>([
    [
      "a bucket is renamed",
      [bucket("a", "Delete"), bucket("b", "Delete")],
      3,
      /BucketClaim shop\/a: deleted/,
    ],
    [
      "its class retains it",
      [bucket("a", "Retain"), bucket("b", "Retain")],
      3,
      /BucketClaim shop\/a: left behind/,
    ],
    ["nothing applies a file", [UNUSED, { old: undefined }], 0, /\n(?!.*no data loss).*not checked.*\n$/],
    [
      "Terraform may apply it",
      [{ ...UNUSED, ...TERRAFORM }, { old: undefined }],
      3,
      /apps.tf may apply this file/,
    ],
    [
      "also if it is JSON",
      [
        {
          ...TERRAFORM,
          "old/a.json": JSON.stringify({ apiVersion: "v1", kind: "PersistentVolumeClaim" }, null, 2),
        },
        { old: undefined },
      ],
      3,
      /apps.tf may apply this file/,
    ],
    ...["disks.tf", "home.tfvars", "helmfile.yaml", "claim.yaml.j2", "main.jsonnet"].map(
      (path): Case => [`${path} changes`, [{}, { [path]: "a: b" }], 0, /not checked is unknown.\n$/],
    ),
    ["Terraform may read a list", [TERRAFORM, { "apps.yaml": "a: b" }], 0, /apps.tf may read this file/],
    ["notes change", [TERRAFORM, { "README.md": "a", ".github/ci.yaml": "a: b" }], 0, /no data loss/],
    ["a base beside a remote one changes", setNamespace("shop/own"), 0],
    ["the remote base's own namespace changes", setNamespace("shop/remote"), 3, /remote base/],
    ["that of its parent does", setNamespace("shop"), 3, /remote base/],
    ["many fields change", [keys("a"), keys("b")], 0, /and 44 more/],
    [
      "a disabled application is deleted",
      [above("../shop.yaml"), { old: undefined, "clusters/home/old.yaml": undefined }],
      0,
    ],
    ["all of them are disabled", [above(), { old: undefined, "clusters/home/old.yaml": undefined }], 0],
    [
      "an enabled one loses a claim",
      [{ ...above("../shop.yaml"), ...ORDERS }, { "shop/orders.yaml": undefined }],
      3,
      /Found 1 object/,
    ],
  ])("%s", (one) => expectReport(one));

  it("names the size of an unchanged file that is too large", async () => {
    const { cwd, commit, edit, run } = createHistory({ ...SHOP, "shop/large.yaml": "" });
    truncateSync(join(cwd, "shop/large.yaml"), 17e6);
    commit({});
    edit({ "shop/more.yaml": configMap("shop/more") });
    expect(await run("diff")).toEqual({
      exit: 0,
      stdout: expect.stringContaining("leaves out the file shop/large.yaml, which is larger than 16 MiB"),
    });
  });
});

import { expect, it } from "vitest";
import { parseClaim } from "../../manifests/platform/storage/layout.ts";
import { nameOrphanedFolder, searchOrphanedFolders } from "./orphaned-folders.ts";

const VOLUME = "pvc-11111111-2222-3333-4444-555555555555";
const PHOTOS = `/var/mnt/local-path/${VOLUME}_family_photos`;
const TALOS = ["/var/lib/kubelet/pki/key", "/var/lib/etcd.snapshot", "/var/log/pods/a", "/var/mnt/castle/b"];

/** A path that ends with a slash is an empty folder. */
async function search(
  paths: string[],
  { folders = [], volumes = [], exclude = [] }: Record<string, string[]>,
) {
  async function* stream(_: unknown, { root, recurse }: { root: string; recurse?: boolean }) {
    const below = [...TALOS, ...paths].filter((path) => path.startsWith(`${root}/`));
    const names = below.map((path) => path.slice(root.length + 1));
    for (const name of new Set(names.map((one) => (recurse ? one : one.replace(/\/.*/, "/"))))) {
      const isDir = name.endsWith("/");
      if (name !== "") yield { relativeName: name.replace(/\/$/, ""), isDir, size: "9", link: "", error: "" };
    }
  }
  const request = { node: "w1", known: { folders, volumes }, exclude };
  const found = await searchOrphanedFolders({ stream }, request, {});
  return found.map(({ folder, except }) => (except ? `${folder} without ${except.join()}` : folder));
}

it.each<[string, string[], Record<string, string[]>, string[]]>([
  ["nothing on a new node", ["/var/cache/empty/"], {}, []],
  ["a folder as a whole", ["/var/media/films/a", "/var/media/music/b"], {}, ["/var/media"]],
  ["an application's folder among the system's", ["/var/lib/gitea/a"], {}, ["/var/lib/gitea"]],
  [
    "what is beside a known folder, even with the same prefix",
    ["/var/media/films/a", "/var/media/films2/b", "/var/media/list"],
    { folders: ["/var/media/films/"] },
    ["/var/media without films,films2", "/var/media/films2"],
  ],
  ["each folder of a provisioner", [`${PHOTOS}/a`], {}, [PHOTOS]],
  ["those of OpenEBS", [`/var/openebs/${VOLUME}/a`], {}, [`/var/openebs/${VOLUME}`]],
  ["no folder with the name of a driver's volume", [`/var/lib/csi/${VOLUME}/a`], { volumes: [VOLUME] }, []],
  ["no disk of Longhorn", ["/var/mnt/x/longhorn-disk.cfg", "/var/mnt/x/replicas/a"], {}, []],
  [
    "no excluded folder",
    ["/var/app/cache/a", "/var/app/data/b", "/var/scratch/1/c"],
    { exclude: ["/var/app/cache/", "/var/scratch/*"] },
    ["/var/app/data"],
  ],
])("finds %s", async (_, paths, known, expected) => {
  expect(await search(paths, known)).toEqual(expected);
});

it("gives each folder a claim's name of its own", () => {
  const folders = [
    PHOTOS,
    "/var/photos",
    "/var/lib/photos",
    "/var/写真",
    `/var/-${"A b".repeat(80)}`,
    "/var",
  ];
  const names = ["w1", "w2"].flatMap((node) => folders.map((folder) => nameOrphanedFolder({ node, folder })));
  expect(new Set(names).size).toBe(names.length);
  expect(names.filter((name) => parseClaim(name) === undefined)).toEqual([]);
  expect(names[0]).toMatch(/^family\/photos-/);
});

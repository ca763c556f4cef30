import { expect, it } from "vitest";
import { parseClaim } from "../../manifests/platform/storage/layout.ts";
import { nameOrphanedFolder, type NodeFiles, searchOrphanedFolders } from "./orphaned-folders.ts";

const VOLUME = "pvc-11111111-2222-3333-4444-555555555555";
const PHOTOS = `/var/mnt/local-path/${VOLUME}_family_photos`;
const REPLICA = `/var/mnt/x/replicas/${VOLUME}-1a2b3c4d`;
const LONGHORN = [
  "/var/mnt/x/longhorn-disk.cfg",
  "/var/lib/longhorn/engine-binaries/a",
  `${REPLICA}/volume.meta`,
];
const TALOS = ["/var/lib/kubelet/pki/key", "/var/lib/etcd.snapshot", "/var/log/pods/a", "/var/mnt/castle/b"];

/** A path that ends with a slash is an empty folder. */
async function search(
  paths: string[],
  { folders = [], volumes = [], exclude = [] }: Record<string, string[]>,
) {
  const listBelow = (folder: string) =>
    [...TALOS, ...paths].flatMap((path) =>
      path.startsWith(`${folder}/`) ? path.slice(folder.length + 1) : [],
    );
  const files: NodeFiles = {
    list: async (folder) =>
      [...new Set(listBelow(folder).map((path) => path.replace(/\/.*/, "/")))].filter(Boolean).map((name) => {
        const isFolder = name.endsWith("/");
        return { name: name.replace("/", ""), isFolder, hasData: !isFolder };
      }),
    hasAny: async (folder) => listBelow(folder).some((path) => /[^/]$/.test(path)),
  };
  const request = { node: "w1", known: { folders, volumes }, exclude };
  const found = await searchOrphanedFolders(files, request);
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
  ["a replica of a volume that Longhorn has forgotten", LONGHORN, {}, [REPLICA]],
  ["nothing else of Longhorn", LONGHORN, { volumes: [VOLUME] }, []],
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

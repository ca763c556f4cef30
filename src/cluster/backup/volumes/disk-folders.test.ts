import { expect, it } from "vitest";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { Secret } from "../../../support/secret.ts";
import { resticError } from "./restic-errors.ts";
import { selectSources } from "./disk-folders.ts";

it("reports a volume on a node that the backup does not know, and a node that is off only once", () => {
  const bound = ["off", "new"].map((node) => ({ claim: { namespace: "shop", name: node }, node }));
  const { missing } = selectSources({ disks: [], unreadable: [] }, bound, [{ node: "off", reason: "" }]);
  expect(missing).toMatchObject([{ node: "off" }, { node: "new", claim: "shop/new" }]);
});

it.each([
  ["/var/mnt/castle/volumes/shop/db does not exist, skipping", "command/failed"],
  [
    "Save(<data/1>) failed: The AWS Access Key Id you provided does not exist in our records.",
    "backup/place",
  ],
  ["Load(<data/1>, 1, 0) failed: The specified key does not exist.", "backup/damaged"],
])("reports %j as %s", (output, code) => {
  const repository = { storage: createFolderStorage("place"), castle: "fort", key: new Secret("key") };
  expect(resticError(repository, { exitCode: 1, output }).code).toBe(code);
});

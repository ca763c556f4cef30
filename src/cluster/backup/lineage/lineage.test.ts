import { describe, expect, it } from "vitest";
import { createAuthority, createBundle } from "../../../../test/fixtures/checked-out-cluster.ts";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { fortressOnProxmox } from "../../../../test/fixtures/talos/castle.ts";
import type { Lineage } from "../../../formats/backup/lineage.ts";
import { deriveLineage, nameHypervisor } from "../../../formats/backup/origin.ts";
import type { Castle } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import type { Effect } from "../../infrastructure/effects.ts";
import {
  chooseRestoredLineage,
  followHosts,
  readLineage,
  readStoredLineage,
  saveLineage,
} from "./lineage.ts";
import { partial } from "../../../../test/fixtures/partial.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";

const hypervisor = nameHypervisor(fortressOnProxmox);
const HERE: Lineage = {
  id: "own",
  hypervisor,
  counter: 7,
  last: { name: "b.age", counter: 7, place: "nas" },
};
const ELSEWHERE = { ...HERE, hypervisor: "proxmox:former" };
const NEW_ID = expect.stringMatching(/^[\da-f]{16}$/);

async function open(stored: Lineage | undefined, castle: Castle = fortressOnProxmox) {
  const store = memoryStore();
  if (stored !== undefined) await saveLineage(store, stored);
  // Without a kubeconfig, no cluster is asked.
  return partial<CastleRun>({ castle, store });
}

it("a cluster without a record has the lineage of its earlier backups, and one with a record keeps it", async () => {
  const run = await open(undefined);
  expect(await readLineage(run)).toBeUndefined();
  await run.store.put({ "talos-secrets": createBundle("id", await createAuthority()) });
  expect(await readLineage(run)).toEqual({ id: deriveLineage({ cluster: "id", hypervisor }), hypervisor });
  await saveLineage(run.store, ELSEWHERE);
  expect(await readLineage(run)).toEqual(ELSEWHERE);
});

describe("a change", () => {
  const joins = controlPlanes(fortressOnProxmox).map(({ name }): Effect => ({ kind: "join", node: name }));

  it.each<[string, Lineage, Effect[], Lineage]>([
    ["keeps the lineage if only the endpoint is new", ELSEWHERE, [], HERE],
    ["keeps it if one machine is replaced too", ELSEWHERE, joins.slice(1), HERE],
    ["keeps it in a rebuild at the new endpoint", ELSEWHERE, [...joins, { kind: "delete-etcd" }], HERE],
    ["keeps it for new machines on the same hosts", HERE, joins, HERE],
    ["leaves the choice to a restore", ELSEWHERE, [...joins, { kind: "restore-etcd" }], ELSEWHERE],
    [
      "starts one for new machines on other hosts",
      ELSEWHERE,
      joins,
      { id: NEW_ID, parent: { lineage: "own" }, hypervisor },
    ],
  ])("%s", async (_, stored, effects, expected) => {
    const run = await open(stored);
    await followHosts(run, effects);
    expect(await readStoredLineage(run.store)).toEqual(expected);
  });
});

describe("a restore", () => {
  const source = { cluster: "id", hypervisor, lineage: "own", counter: 5 };
  const child = { id: NEW_ID, parent: { lineage: "own", counter: 5 }, hypervisor };

  it.each<[string, Lineage | undefined, Lineage]>([
    ["of its own backup on its own hosts keeps the lineage", HERE, HERE],
    ["on other hosts starts one that names the backup", ELSEWHERE, child],
    ["without a secret store starts one", undefined, child],
    ["of another lineage's backup starts one", { ...HERE, id: "sibling" }, child],
  ])("%s", async (_, stored, expected) => {
    const run = await open(stored);
    const chosen = await chooseRestoredLineage(run, source, false);
    expect([chosen, await readStoredLineage(run.store)]).toEqual([expected, chosen]);
  });

  it.each([true, false])("on physical machines keeps it only in place: %s", async (isInPlace) => {
    const run = await open(
      { ...HERE, hypervisor: "none" },
      {
        ...fortressOnProxmox,
        hypervisor: { kind: "none", hosts: [], datastore: "", imageDatastore: "", bridge: "" },
      },
    );
    expect((await chooseRestoredLineage(run, source, isInPlace)).id).toEqual(isInPlace ? "own" : NEW_ID);
  });
});

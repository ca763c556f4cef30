/* Entries of the secret store as released versions wrote them. A stricter shape would stop their clusters' recovery. */
import { beforeEach, expect, it } from "vitest";
import { createComputer, createRoot, FIRST } from "../../../test/fixtures/checkouts.ts";
import { memoryStore } from "../../../test/fixtures/memory-store.ts";
import { partial } from "../../../test/fixtures/partial.ts";
import { parseCastle, PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { saveVolumesBeforeWipe } from "../../cluster/backup/restore/external-volumes.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { Secret } from "../../support/secret.ts";
import { findPredecessors, type InheritanceQuery } from "../machines/proxmox/inheritance/records.ts";
import type { ProxmoxClient } from "../machines/proxmox/proxmox-client.ts";
import type { SecretName } from "../../formats/secrets/names.ts";

beforeEach(createRoot);

const castle = parseCastle(PROXMOX_SPEC);
const createStore = (name: SecretName, record: object) =>
  memoryStore(new Map([[name, new Secret(JSON.stringify(record))]]));

it("the external volumes of 4bc0a5a5 and later are kept for the next cluster", async () => {
  const zone = { key: "topology.kubernetes.io/zone", operator: "In", values: ["pve1"] };
  const sources = {
    photos: { nfs: { server: "nas", path: "/photos" }, mountOptions: ["hard"] },
    database: {
      csi: { driver: "csi.proxmox.sinextra.dev", volumeHandle: "home/pve1/local-lvm/vm-9999-pvc-1" },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [zone] }] } },
    },
  };
  const volumes = Object.entries(sources).map(([name, source]) => ({
    metadata: { name, labels: { app: "album" } },
    spec: { claimRef: { namespace: "album", name }, ...source },
  }));
  const store = createStore("external-volumes", { cluster: "old", volumes });
  const run = partial<CastleRun>({ castle, store, report: () => {} });
  await saveVolumesBeforeWipe(run, false);
  expect(JSON.parse((await store.get("external-volumes"))?.reveal() ?? "")).toEqual({ volumes });
});

it("a new machine inherits from the record of 0.5.0", async () => {
  const memberships = [{ kind: "pool", name: "family", fields: {} }];
  const records = {
    "home-cp-1": { host: "pve", address: "192.168.1.11", memberships: [], options: { cores: "6" } },
    "home-cp-2": { host: "pve", address: "192.168.1.12", memberships },
  };
  const client = partial<ProxmoxClient>({
    hosts: () => Promise.resolve(new Map()),
    machines: () => Promise.resolve([]),
  });
  const query = partial<InheritanceQuery>({ castle, client, store: createStore("machine-records", records) });
  expect(Object.fromEntries(await findPredecessors(query, castle.nodes))).toMatchObject(records);
});

it("a placeholder that 0.5.0 has recorded as text stays text", async () => {
  const spec = 'talos: { patches: [{ machine: { env: { GREETING: "${GUEST}", OWNER: "${OWNER}" } } }] }';
  const computer = await createComputer("one", spec, { GUEST: "guest", OWNER: "owner" });
  const id = "a726ee602511fb6c1f96f7c693c0031732184e7303d788c49034df57376818ff";
  await computer.put({ ...FIRST, "literal-placeholders": JSON.stringify([id]) });
  const [patch] = (await computer.load()).castle.talos.patches;
  expect(patch?.content).toEqual({ machine: { env: { GREETING: "${GUEST}", OWNER: "owner" } } });
});

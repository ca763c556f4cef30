import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { stringify } from "yaml";
import type { SavedClaim } from "../../../src/formats/backup/contents.ts";
import { Namespaces } from "../../../src/clients/kubernetes/model/core.ts";
import { get } from "../../../src/clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims, PersistentVolumes } from "../../../src/clients/kubernetes/model/storage.ts";
import { createObject, patchObject } from "../../../src/clients/kubernetes/model/write.ts";
import { run } from "../../../src/support/run.ts";
import {
  Claims,
  createClaim,
  detachDefinition,
  readDefinitions,
} from "../../../src/cluster/backup/volumes/claims/definitions.ts";
import { volumeShape } from "../../../src/formats/secrets/external-volumes.ts";
import { type ApiServer, openApiServer } from "../../fixtures/api-server.ts";
import { canRunLab, part } from "../../fixtures/parts.ts";
import { FluxCluster } from "../../fixtures/pruning/flux-cluster.ts";
import { kustomization } from "../../fixtures/pruning/items.ts";
import { releaseAllFields } from "../../../src/cluster/backup/volumes/claims/field-ownership.ts";
import { REQUEST, signal } from "./driver-cluster.ts";

const SNAPSHOT = { apiGroup: "snapshot.storage.k8s.io", kind: "VolumeSnapshot", name: "monday" };

describe.skipIf(!canRunLab)("the real Helm, after a rebuild", { timeout: 180_000 }, () => {
  let old: ApiServer;
  let next: ApiServer;
  let folder: string;
  beforeAll(async () => {
    old = await openApiServer();
    next = await openApiServer();
    folder = await mkdtemp(join(tmpdir(), "castle-helm-"));
  }, 120_000);
  afterAll(() => Promise.all([old.close(), next.close(), rm(folder, { recursive: true })]), 30_000);

  /** Each version changes a label of the namespace, the volume and the claim, and the size of the last two. */
  async function install({ kubeconfig }: ApiServer, name: string, version: number) {
    const [labels, size] = [{ "helm.sh/chart": `app-${version}.0.0` }, { storage: `${version}Gi` }];
    const { accessModes, storageClassName } = REQUEST;
    const volume = { accessModes, storageClassName, capacity: size, hostPath: { path: "/var/app" } };
    const objects = [
      { kind: "Namespace", metadata: { name, labels } },
      { kind: "PersistentVolume", metadata: { name, labels }, spec: volume },
      {
        kind: "PersistentVolumeClaim",
        metadata: { namespace: name, name, labels },
        spec: { ...REQUEST, volumeName: name, dataSource: SNAPSHOT },
      },
    ];
    await mkdir(join(folder, "chart/templates"), { recursive: true });
    const files = {
      kubeconfig: kubeconfig.reveal(),
      "chart/Chart.yaml": stringify({ apiVersion: "v2", name: "app", version: `${version}.0.0` }),
      "chart/templates/all.yaml": objects.map((one) => stringify({ apiVersion: "v1", ...one })).join("---\n"),
    };
    for (const [file, text] of Object.entries(files))
      await writeFile(join(folder, file), text, { mode: 0o600 });
    const env = { HOME: folder, KUBECONFIG: join(folder, "kubeconfig"), NO_PROXY: "*" };
    await run(await part("helm"), ["upgrade", "--install", name, "./chart"], { cwd: folder, env });
  }

  async function save(name: string): Promise<SavedClaim> {
    await install(old, name, 1);
    const saved = (await readDefinitions(old.api, signal)).find(({ claim }) => claim.metadata.name === name);
    if (saved === undefined) throw new Error(`Helm has not created ${name}`);
    return detachDefinition(saved);
  }

  /** What 0.5.0 did, and what a run has done that is killed right afterward. */
  async function createOwned({ claim, namespace, volume }: SavedClaim) {
    await createObject(
      next.api,
      Namespaces,
      { metadata: { name: claim.metadata.namespace, ...namespace } },
      signal,
    );
    await createObject(next.api, PersistentVolumes, volumeShape.parse(volume), signal);
    await createObject(next.api, PersistentVolumeClaims, claim, signal);
  }

  async function expectUpgrade(name: string, version: number) {
    await install(next, name, version);
    for (const kind of [Namespaces, PersistentVolumes, PersistentVolumeClaims]) {
      const { metadata } = await get<{ metadata: object }>(next.api, kind, { namespace: name, name, signal });
      expect(metadata).toMatchObject({ labels: { "helm.sh/chart": `app-${version}.0.0` } });
    }
  }

  it("installs a newer chart over the objects that castle has created, and upgrades it", async () => {
    await createClaim(next.api, await save("new"), signal);
    const key = { namespace: "new", name: "new", signal };
    const annotations = { "castle.dev/checked": "disk" };
    await patchObject(next.api, PersistentVolumeClaims, key, { metadata: { annotations } });
    await expectUpgrade("new", 2);
    await expectUpgrade("new", 3);
    expect((await get(next.api, Claims, key)).metadata.annotations).toMatchObject(annotations);
  });

  it("upgrades after a killed run has been repeated", async () => {
    const saved = await save("killed");
    await createOwned(saved);
    await createClaim(next.api, saved, signal);
    await expectUpgrade("killed", 2);
  });

  it("upgrades what 0.5.0 has created after the next castle up", async () => {
    await createOwned(await save("earlier"));
    await install(next, "earlier", 1);
    await expect(install(next, "earlier", 2)).rejects.toThrow("volume-binder");
    const warnings: unknown[] = [];
    await releaseAllFields({ api: next.api, signal, report: (event) => void warnings.push(event) });
    await expectUpgrade("earlier", 2);
    expect(warnings).toEqual([]);
  });
});

describe.skipIf(!canRunLab)("the real Flux", { timeout: 600_000 }, () => {
  it("is Ready beside a claim without its manifest's source, and does not replace it even with force", async () => {
    const cleanups: (() => Promise<void>)[] = [];
    onTestFinished(async () => {
      for (const cleanup of cleanups.toReversed()) await cleanup();
    }, 60_000);
    const flux = await FluxCluster.open(cleanups);
    const files: Record<string, string> = {};
    for (const name of ["plain", "forced"]) {
      const metadata = { namespace: "family", name };
      const spec = { ...REQUEST, dataSource: SNAPSHOT };
      const labels = { "kustomize.toolkit.fluxcd.io/name": name };
      const claim = { metadata: { ...metadata, labels, annotations: {} }, spec };
      await createClaim(flux.api, { claim, namespace: { labels: {}, annotations: {} } }, signal);
      const { items: _, ...owner } = kustomization(name, [], { path: name, force: name === "forced" });
      files[`clusters/home/${name}.yaml`] = stringify({ ...owner, metadata: { ...owner.metadata, name } });
      files[`${name}/claim.yaml`] = stringify({
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata,
        spec,
      });
    }
    const before = await flux.readData();
    await flux.apply(files);
    expect(await flux.readData()).toEqual(before);
    const { spec } = await get(flux.api, Claims, { namespace: "family", name: "forced", signal });
    expect(spec).not.toHaveProperty("dataSource");
  });
});

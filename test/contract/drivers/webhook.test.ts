import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { applyObjects } from "../../../src/clients/kubernetes/apply.ts";
import { get } from "../../../src/clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../src/clients/kubernetes/model/storage.ts";
import { ReplicaSets } from "../../../src/clients/kubernetes/model/workload.ts";
import { createObject, patchObject } from "../../../src/clients/kubernetes/model/write.ts";
import { patchNode } from "../../../src/cluster/node/drain/cordon.ts";
import { readDefinitions, renewDefinition } from "../../../src/cluster/backup/volumes/claims/definitions.ts";
import { assertWebhooksRespond } from "../../../src/cluster/backup/volumes/claims/webhook-check.ts";
import { listHolds } from "../../../src/cluster/backup/volumes/holds.ts";
import { type ApiServer, openApiServer } from "../../fixtures/api-server.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { DriverCluster, namespace, signal } from "./driver-cluster.ts";

let server: ApiServer;
const claim = { namespace, name: "photos" };
/** There is no such Service, so the API server connects to nothing. */
const LONGHORN = {
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "ValidatingWebhookConfiguration",
  metadata: { name: "longhorn-webhook-validator" },
  webhooks: [
    {
      name: "validator.longhorn.io",
      clientConfig: { service: { name: "longhorn-admission-webhook", namespace: "longhorn-system" } },
      admissionReviewVersions: ["v1"],
      sideEffects: "None",
      failurePolicy: "Fail",
      rules: [
        {
          apiGroups: [""],
          apiVersions: ["v1"],
          operations: ["UPDATE"],
          resources: ["persistentvolumeclaims", "nodes"],
        },
      ],
    },
  ],
};

async function stopLonghorn() {
  const cluster = await DriverCluster.open(server);
  const { api } = cluster;
  await cluster.addClaim(claim.name);
  const { held } = await cluster.backUp();
  await applyObjects(api, [LONGHORN]);
  const annotate = () =>
    patchObject(api, PersistentVolumeClaims, { ...claim, signal }, { metadata: { annotations: { a: "b" } } });
  await vi.waitFor(() => expect(annotate()).rejects.toThrow("validator.longhorn.io"), 30_000);
  return { cluster, api, held, annotate, saved: await readDefinitions(api, signal) };
}

describe.skipIf(!canRunLab)("while Longhorn's webhook is down", { timeout: 180_000 }, () => {
  beforeAll(async () => void (server = await openApiServer()), 120_000);
  afterAll(() => server.close(), 30_000);

  it("errors name it", async () => {
    const { api, annotate } = await stopLonghorn();
    const object = {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { ...claim, labels: { a: "b" } },
    };
    for (const change of [
      annotate,
      () => applyObjects(api, [object]),
      () => patchNode(api, "oak", { annotations: {}, spec: { unschedulable: true } }, signal),
    ])
      await expect(change()).rejects.toMatchObject({
        message: expect.stringMatching(/^The admission webhook validator.longhorn.io does not respond/),
        hint: expect.stringContaining("validatingwebhookconfigurations"),
      });
  });

  it("a claim that has its data loses its hold, and its controller is woken", async () => {
    const { cluster, api, held, saved } = await stopLonghorn();
    const [key, labels] = [{ namespace, name: "gallery" }, { app: "gallery" }];
    const volumes = [{ name: "data", persistentVolumeClaim: { claimName: claim.name } }];
    const template = { metadata: { labels }, spec: { volumes, containers: [{ name: "a", image: "a" }] } };
    await createObject(
      api,
      ReplicaSets,
      { metadata: key, spec: { selector: { matchLabels: labels }, template } },
      signal,
    );
    const readVersion = async () =>
      (await get(api, ReplicaSets, { ...key, signal })).metadata.resourceVersion;
    const before = await readVersion();
    expect(await cluster.recover(saved, held, 5_000)).toEqual([]);
    expect(await listHolds(api, signal)).toEqual([]);
    expect(await readVersion()).not.toBe(before);
  });

  it("a restore into another class is refused, and succeeds after the hint's commands", async () => {
    const { cluster, held, saved, api } = await stopLonghorn();
    const error: unknown = await assertWebhooksRespond(api, [claim], signal).catch((cause: unknown) => cause);
    const { hint } = z.object({ hint: z.string() }).parse(error);
    const commands = /castle kubectl -- get .*? delete \S+(?=\. )/.exec(hint)?.[0] ?? "false";
    expect(await cluster.runCommands(`${commands} && cat webhook.yaml`)).toContain("validator.longhorn.io");
    await vi.waitFor(() => assertWebhooksRespond(api, [claim], signal), 30_000);
    const former = saved[0]?.claim.spec.volumeName;
    const renewed = saved.map((one) => renewDefinition(one, "other"));
    expect(await cluster.recover(renewed, held, 30_000, { replaces: former })).toEqual([]);
    expect((await cluster.findClaim(claim.name))?.spec.storageClassName).toBe("other");
    expect(await cluster.read(claim.name)).toBe(claim.name);
  });
});

import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { savedClaimShape } from "../../src/formats/backup/contents.ts";
import { pauseRemediation } from "../../src/clients/flux/remediation.ts";
import { POLICY_NAME } from "../../src/clients/flux/remediation-policy.ts";
import { Policies } from "../../src/clients/kubernetes/model/admission.ts";
import { find } from "../../src/clients/kubernetes/model/read.ts";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { recoverClaims } from "../../src/cluster/backup/restore/recover-claims.ts";
import { createClaim } from "../../src/cluster/backup/volumes/claims/definitions.ts";
import { placeRecoveries, releaseHolds } from "../../src/cluster/backup/volumes/holds.ts";
import { deleteClaim } from "../../src/cluster/volumes/persistent-volumes.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { claim } from "../fixtures/pruning/items.ts";
import { SCOPE_ANNOTATION } from "../../src/formats/kubernetes-keys.ts";

const { signal } = new AbortController();
// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- no claim is held
const run = { signal, timeout: 60_000, report: () => undefined, recovery: {} } as unknown as CastleRun;
const labels = { "helm.toolkit.fluxcd.io/name": "photos", "helm.toolkit.fluxcd.io/namespace": "apps" };
const key = { namespace: "family", name: "data" };
const saved = savedClaimShape.parse({
  claim: { metadata: { ...key, labels }, spec: claim().spec },
  namespace: {},
});

describe.skipIf(!canRunLab)("the pause of Helm's remediation, across runs", { timeout: 120_000 }, () => {
  let server: ApiServer;
  const up = () => recoverClaims(run, server.api, Promise.resolve());
  const readScope = async () => {
    const policy = await find(server.api, Policies, { name: POLICY_NAME, signal });
    return policy && JSON.parse(policy.metadata.annotations[SCOPE_ANNOTATION] ?? "");
  };

  beforeAll(async () => {
    server = await openApiServer();
  }, 120_000);
  afterAll(() => server.close(), 30_000);

  it("ends in the next run if castle was killed before it placed a hold", async () => {
    await pauseRemediation(server.api, signal);
    expect(await readScope()).toBeDefined();
    await up();
    expect(await readScope()).toBeUndefined();
  });

  it("waits for the release of a restored claim while Flux is not installed, until the claim is deleted", async () => {
    const { api } = server;
    await pauseRemediation(api, signal, { isNewCluster: true });
    const holds = await placeRecoveries(api, [{ saved }], signal);
    await createClaim(api, saved, signal);
    expect(await readScope()).toEqual({ isNewCluster: true, releases: {} });
    await releaseHolds(api, holds, signal);
    const scope = await readScope();
    expect(scope).toEqual({ isNewCluster: true, ended: expect.any(String), releases: { "apps/photos": 0 } });
    await up();
    expect(await readScope()).toEqual(scope);
    await deleteClaim(api, key, signal);
    await up();
    expect(await readScope()).toEqual({ ...scope, releases: {} });
  });
});

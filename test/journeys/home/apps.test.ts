import { beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { Upstreams } from "../../fixtures/upstreams.ts";
import { listApps, testInstalls, trustUpstreams } from "../../e2e/apps/installs.ts";
import { testMetrics } from "../../e2e/apps/metrics.ts";
import { testChartFromGit } from "../../e2e/apps/web-chart.ts";
import { testNoLeaks } from "../../e2e/test-teardown.ts";
import { useCluster } from "../scenario.ts";
import { home, INGRESS } from "./cluster.ts";

describe.skipIf(!canRunLab)("applications", () => {
  const castle = useCluster(home);
  let upstreams: Upstreams;

  beforeAll(async () => {
    upstreams = await Upstreams.start(castle.folder, castle.env);
    await trustUpstreams(castle, upstreams);
    await castle.run("reconcile");
    return () => upstreams.close();
  });

  testInstalls(
    () => castle,
    () => upstreams,
  );
  testChartFromGit(() => castle, INGRESS);
  testMetrics(() => castle);

  it("removes them all", async () => {
    for (const name of Object.keys(await listApps(castle))) await castle.run("app", "remove", name, "--yes");
    expect(await listApps(castle)).toEqual({});
  });

  testNoLeaks(() => castle);
});

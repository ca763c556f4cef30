import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { Applications } from "../../e2e/data/applications.ts";
import { SETUP_TIMEOUT_MS } from "../../e2e/data/clusters.ts";
import { runSelfTest } from "../../e2e/selftest.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { data, NAMES } from "./cluster.ts";

describe.skipIf(!canRunLab)("the self-test", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);

  const readState = async () => ({
    spec: await castle.readSpec(),
    secrets: await readFile(join(castle.folder, `${castle.name}.secrets.age`)),
    boots: await castle.kubectl("get", "nodes", "-o=jsonpath={.items[*].status.nodeInfo.bootID}"),
  });

  it("passes beside a running cluster, and leaves it untouched", { timeout: SETUP_TIMEOUT_MS }, async () => {
    const [before, saved] = [await readState(), await apps.read()];
    const steps = await runSelfTest(castle);
    // The lab has no containers of the previous patch release.
    expect(steps.filter(({ result }) => result !== "passed")).toMatchObject([
      { name: "Upgrade Talos", result: "skipped" },
    ]);
    expect(await readState()).toEqual(before);
    await apps.expectData(saved);
  });
});

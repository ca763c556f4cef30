import { describe, expect, it, onTestFinished } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { startNtfy } from "../../fixtures/ntfy.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { home } from "./cluster.ts";

const TOPIC = "alerts";
const RECEIVERS = ["monitoring", "receivers"];

describe.skipIf(!canRunLab)("a receiver of alerts", () => {
  const castle = useCluster(home);

  it("gets the notification of castle alerts test from Alertmanager", async () => {
    const ntfy = await startNtfy();
    onTestFinished(() => ntfy.stop());
    const { endpoint } = await (await castle.lab()).control.call("relay", { endpoint: ntfy.url });
    Object.assign(castle.env, { NTFY_URL: `${endpoint}/${TOPIC}`, NTFY_TOKEN: ntfy.token });
    await castle.editSpec(RECEIVERS, { ntfy: { url: `\${NTFY_URL}`, token: `\${NTFY_TOKEN}` } });
    await castle.run("up", "--yes");
    const { results } = await castle.ask(documents.AlertTest, "alerts", "test");
    expect(results).toMatchObject([
      { name: "prometheus", state: "ready" },
      { name: "ntfy", state: "accepted" },
    ]);
    expect(JSON.stringify(await ntfy.read(TOPIC))).toContain(
      "This is a test of the alerts of cluster t-home",
    );
    expect(castle.outputs.filter((output) => output.includes(ntfy.token))).toEqual([]);
  });

  it("is removed only with --yes", async () => {
    await castle.editSpec(RECEIVERS, undefined);
    expect((await castle.try("up")).stderr).toContain("stop the alerts of monitoring.receivers.ntfy");
    await castle.run("up", "--yes");
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
  });
});

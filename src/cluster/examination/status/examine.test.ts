import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import { judgeHealth } from "../health.ts";
import { selectProviders } from "../../../clients/machines/providers.ts";
import { Secret } from "../../../support/secret.ts";
import { readPowerStates } from "./examine.ts";

// Compiling the provider on first use would take the time that the hypervisor has to answer.
await import("../../../clients/machines/managed.ts");
await import("../../../clients/machines/proxmox/provider.ts");

const WORKER = "fortress-worker-1";

async function findProblems(hypervisor: RequestListener, unreachable?: string) {
  const server = createServer(hypervisor).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const { port } = z.object({ port: z.number() }).parse(server.address());
  const healthy = healthyExamination();
  const nodes = healthy.nodes.map((one) =>
    one.node.name === unreachable ? { node: one.node, unreachable: "timed out" } : one,
  );
  const powers = await readPowerStates(
    { ...healthy, nodes },
    {
      provider: selectProviders({
        endpoint: `http://127.0.0.1:${port}`,
        token: new Secret("a@pve!b=c"),
        trust: { kind: "insecure" },
        hosts: [],
        datastore: "",
        imageDatastore: "",
        bridge: "",
      }),
    },
    new AbortController().signal,
  );
  return judgeHealth({ ...healthy, nodes, powers }).checks.flatMap(({ findings }) => findings);
}

test("health reports that an unreachable node is powered off, and how to start it", async () => {
  const findings = await findProblems((_, response) => response.end('{"data":{"status":"stopped"}}'), WORKER);
  expect(findings).toMatchObject([
    { object: WORKER, message: "its machine is powered off", fix: "castle up" },
  ]);
});

test.each<[string, RequestListener]>([
  ["hangs", () => {}],
  ["rejects the token", (_, response) => response.writeHead(401).end()],
])("health still reports the node if the hypervisor %s", async (_, hypervisor) => {
  expect(await findProblems(hypervisor, WORKER)).toMatchObject([
    { message: expect.stringContaining("timed out") },
  ]);
});

test("the hypervisor is not queried if all nodes respond", async () => {
  const hypervisor = vi.fn<RequestListener>();
  expect(await findProblems(hypervisor)).toEqual([]);
  expect(hypervisor).not.toHaveBeenCalled();
});

import { mkdtemp, rm } from "node:fs/promises";
import { type IncomingMessage, type ServerResponse } from "node:http";
import { type Server, createServer } from "node:https";
import { Server as TcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, it } from "vitest";
import { serverCertificate } from "../../src/lab/hypervisor/certificate.ts";
import { Secret } from "../../src/support/secret.ts";
import { KubernetesApi } from "../../src/clients/kubernetes/api.ts";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { startHangingServer } from "../fixtures/hanging-server.ts";
import { withApiRetry } from "../../src/cluster/infrastructure/cluster-access.ts";
import { kubeconfigFor } from "../fixtures/stub-api.ts";

const folder = await mkdtemp(join(tmpdir(), "castle-api-"));
const { certificate, key } = await serverCertificate(folder);
await rm(folder, { recursive: true });
const servers: Server[] = [];
let api: KubernetesApi | undefined;

afterEach(() => {
  api?.close();
  for (const server of servers.splice(0)) {
    server.close();
    server.closeAllConnections();
  }
});

async function serve(answer: (request: IncomingMessage, response: ServerResponse) => void) {
  const server = createServer({ cert: certificate, key }, answer);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const bound = server.address();
  if (bound === null || typeof bound === "string") throw new Error("the server has no TCP port");
  return { server, url: `https://127.0.0.1:${bound.port}` };
}

/** A server that says its name until it stops responding. */
async function controlPlane(name: string) {
  let isHanging = false;
  const { server, url } = await serve((_request, response) => {
    if (!isHanging) response.end(JSON.stringify({ name }));
  });
  return {
    url,
    /** As a machine that loses its power: connections stay open, without a response, and new ones are not accepted. */
    losePower: () => {
      isHanging = true;
      // Without what Node adds to it: an end of the connections that are kept.
      TcpServer.prototype.close.call(server);
    },
    restart: () => {
      server.close();
    },
  };
}

const kubeconfig = (first: string, ...others: readonly string[]) =>
  kubeconfigFor(certificate, first, ...others);

it("tries another control plane if the first does not accept connections", async () => {
  const [lost, other] = [await controlPlane("lost"), await controlPlane("other")];
  lost.losePower();
  api = new KubernetesApi(kubeconfig(lost.url, other.url));
  expect((await api.call({ path: "/" })).body).toEqual({ name: "other" });
});

it("skips control planes that hang or are unreachable", async () => {
  const [hanging, lost, other] = [
    await startHangingServer(),
    await controlPlane("lost"),
    await controlPlane("other"),
  ];
  lost.losePower();
  // The VIP and its holder's own address lead to the same server.
  api = new KubernetesApi(kubeconfig(hanging.url, hanging.url, lost.url, other.url));
  expect((await api.call({ method: "POST", path: "/" })).body).toEqual({ name: "other" });
  await expect.poll(() => hanging.connections.map(({ closed }) => closed)).toEqual([true, true]);
});

it("leaves no connection open if all control planes hang", async () => {
  const { url, connections } = await startHangingServer();
  api = new KubernetesApi(kubeconfig(url, url));
  await expect(api.call({ path: "/", timeout: 3_000 })).rejects.toThrow(
    /does not respond: timed out after 3000 ms/,
  );
  await expect.poll(() => connections.map(({ closed }) => closed)).toEqual([true, true]);
});

it("tries another control plane if a kept-alive connection stops responding", async () => {
  const [first, other] = [await controlPlane("first"), await controlPlane("other")];
  api = new KubernetesApi(kubeconfig(first.url, other.url));
  expect((await api.call({ path: "/" })).body).toEqual({ name: "first" });
  first.losePower();
  expect((await api.call({ path: "/" })).body).toEqual({ name: "other" });
  expect((await api.call({ method: "POST", path: "/" })).body).toEqual({ name: "other" });
});

it("tries another control plane if a kept-alive connection is closed", async () => {
  const [first, other] = [await controlPlane("first"), await controlPlane("other")];
  api = new KubernetesApi(kubeconfig(first.url, other.url));
  await api.call({ path: "/" });
  first.restart();
  expect((await api.call({ path: "/" })).body).toEqual({ name: "other" });
});

it("does not retry a request that is not idempotent", async () => {
  const [first, other] = [await controlPlane("first"), await controlPlane("other")];
  api = new KubernetesApi(kubeconfig(first.url, other.url));
  await api.call({ path: "/" });
  first.losePower();
  await expect(api.call({ method: "POST", path: "/", timeout: 4_000 })).rejects.toMatchObject({
    code: "kubernetes/unreachable",
  });
});

it("trusts only servers that present the cluster's certificate", async () => {
  const only = await controlPlane("only");
  const stranger = new Secret(
    kubeconfig(only.url)
      .reveal()
      .replace(/certificate-authority-data: .*/, ""),
  );
  api = new KubernetesApi(stranger);
  await expect(api.call({ path: "/" })).rejects.toMatchObject({ code: "kubernetes/unreachable" });
});

it("renews rejected credentials once for all concurrent calls", async () => {
  let [good, renewals] = ["Bearer fresh", 0];
  const { url } = await serve(({ headers }, response) => {
    response.statusCode = headers.authorization === good ? 200 : 401;
    response.end("{}");
  });
  const renew = async () => {
    renewals += 1;
    return new Secret(kubeconfig(url).reveal().replace("token: secret", "token: fresh"));
  };
  const renewed = new KubernetesApi(kubeconfig(url), renew);
  api = renewed;
  const answers = await Promise.all([1, 2, 3].map((call) => renewed.call({ path: `/${call}` })));
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200]);
  expect(renewals).toBe(1);
  good = "nobody";
  await expect(renewed.call({ path: "/" })).rejects.toMatchObject({ code: "kubernetes/refused" });
  expect(renewals).toBe(2);
});

it("retries if one server does not yet serve a kind that another one has listed", async () => {
  let patches = 0;
  const { url } = await serve((request, response) => {
    if (request.method === "GET") {
      const resources = [{ name: "towers", kind: "Tower", namespaced: false }];
      response.end(JSON.stringify({ resources }));
      return;
    }
    patches++;
    response.statusCode = patches === 1 ? 404 : 200;
    response.end(patches === 1 ? "404 page not found\n" : "{}");
  });
  const young = new KubernetesApi(kubeconfig(url));
  api = young;
  const tower = { apiVersion: "castle.test/v1", kind: "Tower", metadata: { name: "keep" } };
  await expect(applyObjects(young, [tower])).rejects.toMatchObject({ code: "kubernetes/unknown-kind" });
  patches = 0;
  const signal = new AbortController().signal;
  await withApiRetry({ signal, timeout: 10_000 }, () => applyObjects(young, [tower]));
  expect(patches).toBe(2);
});

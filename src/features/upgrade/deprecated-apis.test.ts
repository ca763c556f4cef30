import { afterEach, expect, it, test } from "vitest";
import { kubeconfigFor, refusal, StubApi, type StubResponse } from "../../../test/fixtures/stub-api.ts";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { currentEntries } from "../../clients/kubernetes/kubeconfig.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { findRemovedApis, findUserAgents, parseRequestedApis } from "./deprecated-apis.ts";

const createCastle = fakeCastles();
const stubs: StubApi[] = [];
afterEach(() => {
  for (const stub of stubs.splice(0)) stub.close();
});

const metric = (group: string, removed: string, count: number) =>
  `apiserver_requested_deprecated_apis{group="${group}",removed_release="${removed}",resource="flowschemas",subresource="",version="v1beta3"} ${count}`;
const FLOW_SCHEMAS = "/apis/flowcontrol.apiserver.k8s.io/v1beta3/flowschemas";

it("finds requests for versions that a later Kubernetes no longer serves", () => {
  const metrics = [
    "# TYPE apiserver_requested_deprecated_apis gauge",
    metric("flowcontrol.apiserver.k8s.io", "1.36", 1),
    metric("later.k8s.io", "1.38", 1),
    metric("unused.k8s.io", "1.36", 0),
    metric("endless.k8s.io", "", 1),
  ].join("\n");
  expect(parseRequestedApis(metrics, 37)).toEqual([
    { apiVersion: "flowcontrol.apiserver.k8s.io/v1beta3", resource: "flowschemas", minor: 36 },
  ]);
});

const traceOf = (path: string, agent: string) =>
  `I1221 12:00:00.000000       1 trace.go:236] Trace[1]: "List" accept:application/json, */*,audit-id:1,client:10.0.0.1,api-group:flowcontrol.apiserver.k8s.io,api-version:v1beta3,name:,subresource:,namespace:,protocol:HTTP/2.0,resource:flowschemas,scope:cluster,url:${path},user-agent:${agent},verb:LIST (21-Dec-2026 12:00:00.000) (total time: 612ms):`;

it("reads user agents from the traces and the request log of an API server", () => {
  const log = [
    traceOf(FLOW_SCHEMAS, "lister/v2 (linux/amd64) kubernetes/1"),
    traceOf(FLOW_SCHEMAS.replace("v1beta3", "v1"), "modern/v3 (linux/amd64)"),
    traceOf(FLOW_SCHEMAS, ""),
    `I1221 12:00:00.000000       1 httplog.go:134] "HTTP" verb="GET" URI="${FLOW_SCHEMAS}/probes?x=1" latency="1ms" userAgent="getter/v1 (linux/amd64)" audit-ID="2" srcIP="10.0.0.2:1" resp=200`,
  ].join("\n");
  const api = { apiVersion: "flowcontrol.apiserver.k8s.io/v1beta3", resource: "flowschemas" };
  expect(findUserAgents(log, api)).toEqual(["lister/v2", "getter/v1"]);
});

/** One API server per control plane with these responses, and a record of all requested paths. */
async function open(answers: readonly ((path: string) => StubResponse | undefined)[]) {
  const planes = controlPlanes(fortress).slice(0, answers.length);
  const asked: string[] = [];
  const servers = await Promise.all(
    answers.map((answer, index) =>
      StubApi.open((_method, path) => {
        asked.push(`${planes[index]?.name} ${path}`);
        return answer(path);
      }),
    ),
  );
  stubs.push(...servers);
  const certificates = servers.map(({ kubeconfig }) =>
    Buffer.from(String(currentEntries(kubeconfig)?.cluster["certificate-authority-data"]), "base64"),
  );
  const { run } = await createCastle(() => undefined, { nodes: planes });
  await run.store.put({ kubeconfig: kubeconfigFor(Buffer.concat(certificates).toString(), "https://vip") });
  const reach = async (address: string) => ({
    host: "127.0.0.1",
    port: servers[planes.findIndex((node) => node.address === address)]?.port ?? 9,
  });
  return { run: { ...run, infrastructure: { ...run.infrastructure, reach } }, asked };
}

test("every API server is queried, and only those that count a version are asked for its objects", async () => {
  const metrics = metric("flowcontrol.apiserver.k8s.io", "1.36", 1);
  const written = { manager: "helm", apiVersion: "flowcontrol.apiserver.k8s.io/v1beta3" };
  const { run, asked } = await open([
    (path) => (path === "/metrics" ? { body: "" } : undefined),
    (path) => {
      if (path === "/metrics") return { body: metrics };
      if (path === FLOW_SCHEMAS)
        return { body: { items: [{ metadata: { name: "web", managedFields: [written] } }] } };
      return path.includes("/pods/kube-apiserver-fortress-cp-2/log")
        ? { body: traceOf(FLOW_SCHEMAS, "lister/v2 (linux/amd64)") }
        : undefined;
    },
    () => refusal(500, "etcd is away"),
  ]);
  const found = await findRemovedApis(run, 37);
  expect(found.map(({ object, message }) => `${object}: ${message}`)).toEqual([
    expect.stringMatching(/^fortress-cp-3: its API server does not report .*etcd is away$/),
    "flowschemas of flowcontrol.apiserver.k8s.io/v1beta3: Kubernetes 1.36 no longer serves it, but it is still requested by helm (web), lister/v2",
  ]);
  expect(found[1]?.fix).toContain("restart the API server of fortress-cp-2, which");
  expect(asked.filter((path) => path.endsWith("flowschemas"))).toEqual([`fortress-cp-2 ${FLOW_SCHEMAS}`]);
  expect(await findRemovedApis(run, 35)).toHaveLength(1);
});

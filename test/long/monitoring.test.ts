import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { dashboards } from "../../src/manifests/platform/monitoring/dashboards.ts";
import { readMemoryUsage } from "../../src/lab/machine/usage.ts";
import { poll } from "../../src/support/poll.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { askEtcd, type Node, nodesOf, status, waitForStatus } from "../e2e/cluster.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { AlertListener } from "./alert-listener.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { writeShortCertificate } from "./short-certificate.ts";

const NAME = "t-mon";
const HOST = "blog.t-mon.test";
const PORT = 9999;
const SPEC = `loadBalancer: { pool: 192.168.1.230-192.168.1.239 }
ingress: { tls: { acme: letsencrypt, email: me@example.org } }
gitops: {}
monitoring: { prometheus: true, webhook: "http://192.168.1.1:${PORT}/alerts" }
sites: [{ name: blog, host: ${HOST}, source: ., image: registry.lan/castle/blog }]
`;

/** Milliseconds. */
const MINUTE_MS = 60_000;

const answerShape = z.object({
  data: z.object({
    result: z.array(
      z.object({ metric: z.record(z.string(), z.string()), value: z.tuple([z.number(), z.string()]) }),
    ),
  }),
});

const chartsShape = z.object({
  castles: z.array(
    z.object({
      charts: z.array(
        z.object({
          kind: z.string(),
          source: z.string(),
          lines: z.array(z.object({ values: z.array(z.number().nullable()) })),
        }),
      ),
    }),
  ),
});

/** Faults made by hand in a monitored castle, and the alerts that its webhook gets. */
describe.skipIf(!canRunLab)("a cluster with monitoring", () => {
  let castle: CastleCommand;
  let planes: readonly Node[];
  let listener: AlertListener;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(SPEC);
    planes = (await nodesOf(castle)).filter(({ role }) => role === "controlplane");
  });
  afterAll(async () => {
    await listener?.close();
    await castle.remove();
  });

  stopAfterFailure();

  async function query(expr: string) {
    const path = `/api/v1/namespaces/monitoring/services/prometheus:9090/proxy/api/v1/query?query=${encodeURIComponent(expr)}`;
    return answerShape.parse(JSON.parse(await castle.kubectl("get", "--raw", path))).data.result;
  }

  const countTargets = async () => ({
    down: (await query("up == 0")).map(({ metric }) => [metric["job"], metric["node"]]),
    ...Object.fromEntries(
      (await query("count by (job) (up)")).map(({ metric, value }) => [metric["job"], value[1]]),
    ),
  });

  const firing = async () =>
    (await query('ALERTS{alertstate="firing"}')).map(({ metric }) => metric["alertname"] ?? "").sort();

  const waitForAlerts = (...names: readonly string[]) =>
    until(
      `the webhook is told of ${names.join(", ")}`,
      6,
      () => names.every((name) => listener.names("firing").includes(name)),
      () => listener.alerts,
    );

  async function silent() {
    let last: readonly string[] = [];
    await until(
      "every alert is over",
      8,
      async () => (last = await firing().catch(() => ["no answer"])).length === 0,
      () => last,
    );
  }

  it("is created with its monitoring", async () => {
    const { exitCode, stderr } = await castle.try("up", "--install-tools");
    expect([exitCode, stderr.split("\n").slice(-6)]).toEqual([0, expect.anything()]);
    listener = new AlertListener(NAME, PORT);
  });

  it("has every scrape target up", async () => {
    // Prometheus spreads the first scrapes of a job's targets over one interval.
    await expect.poll(countTargets, { interval: 2_000, timeout: 4 * MINUTE_MS }).toMatchObject({
      down: [],
      "cert-manager": expect.any(String),
      "kustomize-controller": "1",
      apiserver: "3",
      containers: "5",
      controller: "1",
      "controller-manager": "3",
      etcd: "3",
      exporter: "1",
      kubelet: "5",
      node: "5",
      scheduler: "3",
      "source-controller": "1",
      speaker: "2",
      traefik: "2",
    });
    let sources: readonly unknown[] = [];
    await until(
      "the exporter's sources answer",
      2,
      async () => {
        const results = await query("castle_source_up");
        sources = results.map(({ metric, value }) => [metric["source"], value[1]]);
        return results.length === 3 && results.every(({ value }) => value[1] === "1");
      },
      () => sources,
    );
  });

  it("has data for every panel of every dashboard", async () => {
    const queries = dashboards.flatMap(({ name, panels }) =>
      panels.map(({ query }) => [name, query] as const),
    );
    expect(queries.length).toBeGreaterThan(30);
    for (const [name, expr] of queries) {
      await until(
        `dashboard ${name} shows ${expr}`,
        3,
        async () => (await query(expr)).length > 0,
        () => expr,
      );
    }
  });

  it("gives castle dashboard its charts", async () => {
    const { castles } = await castle.ask(chartsShape, "dashboard");
    const charts = castles.flatMap((one) => one.charts);
    expect(charts.map(({ kind, source }) => `${kind} ${source}`).toSorted()).toEqual(
      ["answer", "cpu", "memory", "requests"].map((kind) => `${kind} prometheus`),
    );
    const lines = Object.fromEntries(
      charts.map(({ kind, lines: all }) => [
        kind,
        all.filter(({ values }) => values.some((value) => value !== null)).length,
      ]),
    );
    expect(lines).toEqual({ answer: 1, cpu: 5, memory: 5, requests: 1 });
  });

  it("fires no alert while it is healthy", async () => {
    await until(
      "two minutes were watched",
      4,
      async () => (await query('time() - process_start_time_seconds{job="prometheus"} > 120')).length > 0,
      () => "",
    );
    expect(await query('max_over_time(ALERTS{alertstate="firing"}[10m])')).toEqual([]);
    expect(listener.alerts).toEqual([]);
  });

  it("needs at most 6 GiB of memory", async () => {
    const memory =
      (await readMemoryUsage(NAME)).reduce((sum, machine) => sum + machine.memory, 0) / 1024 ** 3;
    console.log(`${memory.toFixed(2)} GiB`);
    expect(memory).toBeLessThanOrEqual(6);
  });

  it("alerts on a ghost, a stopped or stalled Flux, a site that is down and an expiring certificate", async () => {
    // Flux first: it would fix the others.
    await castle.kubectl("-n", "flux-system", "scale", "deployment/kustomize-controller", "--replicas=0");
    await castle.kubectl("-n", "cert-manager", "scale", "deployment/cert-manager", "--replicas=0");
    const wrong = JSON.stringify({ stringData: { password: "wrong" } });
    await castle.kubectl("-n", "flux-system", "patch", "secret", "git-access", "-p", wrong);
    await askEtcd(castle, planes, [
      "member",
      "add",
      "ghost",
      "--learner",
      "--peer-urls=https://192.168.1.250:2380",
    ]);
    await castle.kubectl(
      "-n",
      "site-blog",
      "patch",
      "secret",
      "web-tls",
      "--patch-file",
      await writeShortCertificate(castle.folder, HOST),
    );
    await waitForAlerts("EtcdGhostMember", "CertificateExpiring");
    await castle.kubectl("-n", "site-blog", "scale", "deployment/web", "--replicas=0");
    await waitForAlerts("SiteDown", "FluxStopped", "FluxStalled");
    expect(listener.names("firing")).toEqual([
      "CertificateExpiring",
      "EtcdGhostMember",
      "FluxStalled",
      "FluxStopped",
      "SiteDown",
    ]);
  });

  it("resolves the alerts when the faults are fixed", async () => {
    const [ghost] = await query('castle_etcd_member{known="false"}');
    await askEtcd(castle, planes, ["member", "remove", ghost?.metric["id"] ?? ""]);
    await castle.kubectl("-n", "site-blog", "delete", "secret", "web-tls");
    await castle.kubectl("-n", "flux-system", "scale", "deployment/kustomize-controller", "--replicas=1");
    await castle.run("up");
    await silent();
    await until(
      "the webhook is told",
      3,
      () => listener.names("resolved").length === 5,
      () => listener.alerts,
    );
    expect(listener.names("resolved")).toEqual(listener.names("firing"));
  });

  it("alerts on a quorum at risk, a lost quorum, and a VIP without a holder", async () => {
    const holder = (await status(castle))?.vip.holder ?? "";
    const other = planes.find(({ name }) => name !== holder)?.name ?? "";
    await castle.run("lab", "power", "cut", other);
    await waitForAlerts("EtcdQuorumAtRisk");
    await castle.run("lab", "power", "cut", holder);
    await waitForAlerts("EtcdQuorumLost", "VipWithoutHolder");
    for (const name of [holder, other]) await castle.run("lab", "power", "on", name);
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy with its control planes back");
    await silent();
    expect(await firing()).toEqual([]);
  });
});

async function until(
  what: string,
  minutes: number,
  holds: () => Promise<boolean> | boolean,
  last: () => unknown,
) {
  await poll(async () => ((await holds()) ? true : undefined), {
    interval: 2_000,
    timeout: minutes * MINUTE_MS,
    onTimeout: () => new Error(`${what}, not within ${minutes} minutes: ${JSON.stringify(last())}`),
  });
}

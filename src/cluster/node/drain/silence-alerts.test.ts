import { afterEach, expect, test } from "vitest";
import { z } from "zod";
import { refusal, StubApi } from "../../../../test/fixtures/stub-api.ts";
import { fortress, fortressNode } from "../../../../test/fixtures/talos/castle.ts";
import type { StepEvent } from "../../../support/journal/step.ts";
import { poll } from "../../../support/poll.ts";
import { type AlertContext, withSilencedAlerts } from "./silence-alerts.ts";

const stubs: StubApi[] = [];
afterEach(() => {
  for (const stub of stubs.splice(0)) stub.close();
});

const PROXY = "/api/v1/namespaces/monitoring/services/alertmanager:9093/proxy/api/v2";
const silence = z.object({
  id: z.string().optional(),
  matchers: z.array(z.object({ name: z.string(), value: z.string(), isRegex: z.literal(false) })),
  startsAt: z.iso.datetime(),
  endsAt: z.iso.datetime(),
  createdBy: z.string(),
  comment: z.string(),
});

/** The silences endpoints of the Alertmanager v2 API, as in v0.31. */
class Alertmanager {
  readonly silences = new Map<string, z.infer<typeof silence>>();
  readonly reports: StepEvent[] = [];
  posts = 0;
  /** Overrides its response. */
  refusal: ReturnType<typeof refusal> | undefined;

  async open(): Promise<AlertContext> {
    const stub = await StubApi.open((method, path, body) => {
      if (this.refusal !== undefined) return this.refusal;
      if (method === "GET" && path === `${PROXY}/silences`) {
        const state = ({ endsAt }: z.infer<typeof silence>) =>
          new Date(endsAt) > NOW ? "active" : "expired";
        return {
          body: [...this.silences].map(([id, one]) => ({ ...one, id, status: { state: state(one) } })),
        };
      }
      if (method === "DELETE") {
        const id = path.replace(`${PROXY}/silence/`, "");
        const ended = silence.parse(this.silences.get(id));
        this.silences.set(id, { ...ended, endsAt: NOW.toISOString() });
        return { body: "" };
      }
      this.posts++;
      const { id, ...posted } = silence.parse(JSON.parse(body));
      if (id !== undefined && !this.silences.has(id)) return { status: 404, body: "not found" };
      this.silences.set(id ?? `silence-${this.posts}`, posted);
      return { body: { silenceID: id } };
    });
    stubs.push(stub);
    const { signal } = new AbortController();
    const castle = {
      ...fortress,
      monitoring: { prometheus: true, grafana: false },
      gitops: { branch: "main", path: "clusters/fortress" },
    };
    const run = { castle, report: (event: StepEvent) => this.reports.push(event), now: () => NOW, signal };
    return { run, api: stub.api, renewalInterval: 1 };
  }

  /** The active silences and when each expires. */
  active(): readonly string[] {
    return [...this.silences.values()].flatMap(({ matchers: [first], endsAt }) =>
      new Date(endsAt) > NOW ? [`${first?.name}=${first?.value} until ${endsAt}`] : [],
    );
  }
}

const NOW = new Date("2026-12-21T12:00:00.000Z");
const UNTIL = "2026-12-21T12:03:00.000Z";
const plane = fortressNode("controlplane", 2);

function waitFor(check: () => boolean): Promise<boolean> {
  return poll(async () => check() || undefined, {
    interval: 1,
    timeout: 5_000,
    onTimeout: () => new Error("it never came to that"),
  });
}

test("a node's alerts are muted by short silences that are renewed instead of duplicated", async () => {
  const alertmanager = new Alertmanager();
  const context = await alertmanager.open();
  await withSilencedAlerts(context, plane, () => waitFor(() => alertmanager.posts >= 6));
  expect(alertmanager.active()).toEqual([
    `node=fortress-cp-2 until ${UNTIL}`,
    `alertname=EtcdQuorumAtRisk until ${UNTIL}`,
  ]);
  await withSilencedAlerts(context, fortressNode("worker", 1), () => waitFor(() => alertmanager.posts >= 8));
  expect(alertmanager.active()).toHaveLength(3);
  expect(alertmanager.reports).toEqual([]);
});

test("silences are recreated after Alertmanager restarts, and end at once if the work fails", async () => {
  const alertmanager = new Alertmanager();
  const context = await alertmanager.open();
  const work = async () => {
    await waitFor(() => alertmanager.active().length === 2);
    alertmanager.silences.clear();
    await waitFor(() => alertmanager.active().length === 2);
    throw new Error("the node stays away");
  };
  await expect(withSilencedAlerts(context, plane, work)).rejects.toThrow("the node stays away");
  expect(alertmanager.active()).toEqual([]);
  expect(alertmanager.reports).toEqual([]);
});

test("an Alertmanager error causes one warning, and a missing Alertmanager causes none", async () => {
  const alertmanager = new Alertmanager();
  const context = await alertmanager.open();
  alertmanager.refusal = refusal(503, 'no endpoints available for service "alertmanager"');
  const work = () => waitFor(() => alertmanager.reports.length > 0).then(() => "done");
  expect(await withSilencedAlerts(context, plane, work)).toBe("done");
  expect(alertmanager.reports).toEqual([
    {
      type: "warning",
      message: expect.stringContaining("Cannot silence alerts for fortress-cp-2: Alertmanager"),
    },
  ]);
  alertmanager.refusal = refusal(404, 'services "alertmanager" not found');
  alertmanager.reports.length = 0;
  await withSilencedAlerts(context, plane, async () => undefined);
  const { run } = context;
  const unmonitored = { ...context, run: { ...run, castle: fortress } };
  alertmanager.refusal = undefined;
  await withSilencedAlerts(unmonitored, plane, async () => undefined);
  expect([alertmanager.reports, alertmanager.posts]).toEqual([[], 0]);
});

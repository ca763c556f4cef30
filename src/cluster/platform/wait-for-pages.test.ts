import { expect, it, onTestFinished, vi } from "vitest";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { assessCondition } from "../../clients/kubernetes/conditions.ts";
import { parseSpec } from "../../spec/parse.ts";
import type { FluxState } from "./flux/flux-state.ts";
import { waitForPages } from "./wait-for-pages.ts";

const parsed = parseSpec(
  "castle: fortress\nhypervisor: lab\ngitops: {}\nsites: [{ name: a, host: a.lan }]\n",
  "castle.yaml",
);
if ("problems" in parsed) throw new Error("the spec has problems");
const { castle } = parsed;

// The port is closed.
const infrastructure = { reach: () => Promise.resolve({ host: "127.0.0.1", port: 1 }) };
const run = { castle, infrastructure, timeout: 60_000, signal: new AbortController().signal };

it("a page's timeout starts only when the components that serve it are healthy", async () => {
  vi.useFakeTimers({ toFake: ["performance", "setTimeout", "clearTimeout"], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const looks: string[] = [];
  const waited = (reason: string, count: number) => {
    const isOver = looks.filter((one) => one === reason).length >= count;
    if (!isOver) looks.push(reason);
    return isOver;
  };
  const watcher = {
    latest: () => Promise.resolve(fluxWith(waited("metallb", 2))),
    api: podsThat(() => waited("pods", 3)),
  };
  const served = waitForPages(
    run,
    watcher,
    { acme: undefined },
    { nodes: Promise.resolve(), pageTimeout: 1 },
  );
  const outcome = served.catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(20_000);
  expect(await outcome).toMatchObject({ code: "platform/page-failed" });
  expect(looks).toEqual(["metallb", "metallb", "pods", "pods", "pods"]);
});

it("a page's timeout does not start before the nodes are ready", async () => {
  const end = new AbortController();
  const watcher = { latest: () => Promise.resolve(fluxWith(true)), api: podsThat(() => true) };
  const nodes = new Promise(() => undefined);
  const served = waitForPages(
    { ...run, signal: end.signal },
    watcher,
    { acme: undefined },
    { nodes, pageTimeout: 1 },
  );
  setTimeout(() => end.abort(), 500);
  await expect(served).rejects.toMatchObject({ code: "command/interrupted" });
});

const pod = (namespace: string, isReady: boolean) => ({
  metadata: { namespace },
  status: { conditions: [{ type: "Ready", status: isReady ? "True" : "False" }] },
});

function podsThat(areReady: () => boolean): Pick<KubernetesApi, "call"> {
  return {
    call: () => {
      const items = [pod("traefik", areReady()), pod("monitoring", false)];
      return Promise.resolve({ status: 200, body: { items }, warnings: [] });
    },
  };
}

function fluxWith(isMetallbThere: boolean): FluxState {
  const verdict = assessCondition({ metadata: {} }, "Ready");
  const component = {
    revision: undefined,
    isOutdated: false,
    isUpdating: false,
    source: "",
    verdict,
    health: verdict,
  };
  return {
    sources: new Map(),
    components: new Map([
      ["metallb", { ...component, current: isMetallbThere }],
      ["traefik", { ...component, current: true }],
      ["sites", { ...component, current: true }],
    ]),
  };
}

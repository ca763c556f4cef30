import { afterEach, expect, it } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { describeCharts } from "./samples.ts";
import { addNewSamples } from "./dashboard-metrics.ts";

let stub: StubApi | undefined;
afterEach(() => stub?.close());

const PROXY = "/api/v1/namespaces/monitoring/services/prometheus:9090/proxy/api/v1/query_range";
const { signal } = new AbortController();

it("queries Prometheus for a full day, then only for new samples, and reports gaps as null", async () => {
  const starts: number[] = [];
  stub = await StubApi.open((_method, path) => {
    const url = new URL(path, "http://api");
    expect(url.pathname).toBe(PROXY);
    const start = Number(url.searchParams.get("start"));
    const end = Number(url.searchParams.get("end"));
    if (!url.searchParams.get("query")?.includes("node_cpu")) return { body: { data: { result: [] } } };
    starts.push(start);
    const values = [
      [end - 60, "NaN"],
      [end, "0.25"],
    ];
    return { body: { data: { result: [{ metric: { node: "c-cp-1" }, values }] } } };
  });
  const now = new Date("2026-12-21T12:00:30Z");
  const day = await addNewSamples(stub.api, new Map(), { now, signal });
  const later = await addNewSamples(stub.api, day, { now: new Date("2026-12-21T12:02:30Z"), signal });
  const noon = Date.parse("2026-12-21T12:00:00Z") / 1_000;
  expect(starts).toEqual([noon - 1_439 * 60, noon]);
  expect(describeCharts(later, "prometheus")).toMatchObject([
    { kind: "cpu", step: 60, lines: [{ object: "c-cp-1", values: [0.25, null, 0.25] }] },
  ]);
});

it("fails with a hint when Prometheus does not respond", async () => {
  stub = await StubApi.open(() => ({ status: 503, body: "no endpoints available" }));
  await expect(addNewSamples(stub.api, new Map(), { now: new Date(), signal })).rejects.toMatchObject({
    message: "Prometheus does not respond: HTTP 503",
    hint: "castle kubectl -- -n monitoring get pods",
  });
});

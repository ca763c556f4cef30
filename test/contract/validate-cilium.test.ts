import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { versions } from "../../src/support/versions.ts";
import { castle } from "../fixtures/cli-context.ts";
import { buildProxmoxCastle } from "../fixtures/mistakes.ts";
import { partOrSkip, proxmoxPartsStore } from "../fixtures/parts.ts";

const [helm, chart] = await Promise.all(
  ["helm", "cilium-chart"].map((name) => partOrSkip(name, proxmoxPartsStore)),
);
const cwd = await mkdtemp(join(tmpdir(), "castle-cilium-"));
afterAll(() => rm(cwd, { recursive: true }));
const { env } = process;

async function run(network: string, { command = "validate", rest = "", variables = env } = {}) {
  await writeFile(join(cwd, "castle.yaml"), buildProxmoxCastle({ network, rest }));
  const { exit, stdout, stderr } = await castle({ cwd, env: variables }, command);
  return { exit, output: stdout + stderr };
}
const own = (values: string) => `cni: cilium, cilium: { values: { ${values} } }`;
const UI = "hubble: { ui: { enabled: true } }";

describe.skipIf(helm === undefined || chart === undefined)("Cilium's chart", () => {
  it.each([
    [own(UI), /refuses these values: Hubble UI requires .*hubble\.relay\.enabled/],
    [own("cluster: { id: 3 }"), /cannot use default value with cluster\.id/],
    [own("operator: { replicas: two }"), /refuses these values: .*operator\/replicas/],
    [
      `cni: none, bootstrap: { chart: { name: cilium, path: "${chart}", values: { ipam: { mode: kubernetes }, ${UI} } } }`,
      /Hubble UI requires/,
    ],
    [
      `cni: none, bootstrap: { chart: { name: cilium, repository: "https://helm.cilium.io", version: ${versions.cilium.slice(1)}, values: { ipam: { mode: kubernetes }, ${UI} } } }`,
      /Hubble UI requires/,
    ],
  ])("refuses %s", async (network, reason) => {
    const { exit, output } = await run(network);
    expect(output).toMatch(reason);
    expect(output).toContain("castle.yaml:3:");
    expect(exit).toBe(2);
  });

  it("stops castle plan before it calls Proxmox", async () => {
    expect(await run(own(UI), { command: "plan" })).toEqual({
      exit: 2,
      output: expect.stringContaining("Hubble UI"),
    });
  });

  it.each([
    "hubble: { relay: { enabled: true }, ui: { enabled: true } }, bpf: { tproxy: true }",
    // These depend on the cluster.
    "prometheus: { enabled: true, serviceMonitor: { enabled: true } }, gatewayAPI: { enabled: true }",
  ])("accepts %s", async (values) => {
    expect(await run(own(values))).toEqual({ exit: 0, output: expect.not.stringContaining("Cilium's") });
  });

  it("cannot be rendered with a value that it looks up in the cluster", async () => {
    expect(await run(own("k8sServiceHost: auto"))).toEqual({
      exit: 0,
      output: expect.stringContaining("not checked against its chart: it reads a ConfigMap"),
    });
  });

  it("only warns if the cluster is adopted", async () => {
    const rest = "adopted: { nodes: { attic-worker-1: { contract: v1.12, platform: nocloud } } }";
    expect(await run(own(UI), { rest })).toEqual({
      exit: 0,
      output: expect.stringContaining("! Cilium's chart refuses"),
    });
  });

  it("is reported as missing on a machine without parts", async () => {
    expect(await run(own(UI), { variables: { CASTLE_PARTS: join(cwd, "none") } })).toEqual({
      exit: 0,
      output: expect.stringContaining("Cilium's values were not checked against its chart"),
    });
  });
});

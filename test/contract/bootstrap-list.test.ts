import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { castleHome } from "../../src/cluster/infrastructure/home.ts";
import { installBootstrapList } from "../../src/cluster/platform/pod-network/bootstrap-list.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { parseOrThrow } from "../../src/spec/edit/spec-edit.ts";
import { provideValues } from "../../src/spec/values.ts";
import { Secret } from "../../src/support/secret.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { buildAgents, writeDemoChart } from "../fixtures/demo-chart.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { parseCastle, PROXMOX_SPEC } from "../fixtures/proxmox-spec.ts";

const RECORD = "/api/v1/namespaces/kube-system/secrets/castle-bootstrap";
const SECRET = "/api/v1/namespaces/tools/secrets/git";
const agentsPath = (name: string) => `/apis/apps/v1/namespaces/kube-system/daemonsets/${name}`;

const secret = (token: string) => ({ secret: { name: "git", namespace: "tools", stringData: { token } } });
const chart = (release: string, image: string) => ({
  chart: { name: "demo", path: "demo", release, namespace: "kube-system", values: { image } },
});
const listWithChart = (image: string) => [secret("one"), chart("resumed", image), secret("two")];

let folder: string;
let server: ApiServer;

const read = async (path: string) => JSON.stringify((await server.api.call({ path })).body);
const remove = (path: string) => server.api.call({ method: "DELETE", path });
const patch = (path: string, body: object) =>
  server.api.call({ method: "PATCH", path, contentType: "application/merge-patch+json", body });

async function install(castle: Castle) {
  const charts = {
    folder,
    insecureRegistries: [],
    findHelm: () => part("helm"),
    findCilium: () => part("cilium-chart"),
  };
  const home = await castleHome(folder, "home");
  return installBootstrapList(
    { castle, charts, home, signal: new AbortController().signal, timeout: 120_000 },
    server,
  );
}

const installList = (...bootstrap: object[]) =>
  install(parseCastle(`${PROXMOX_SPEC}bootstrap: ${JSON.stringify(bootstrap)}\n`));

describe.skipIf(!canRunLab)("the bootstrap list", () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-bootstrap-"));
    server = await openApiServer();
    await writeDemoChart(folder);
  });
  afterAll(async () => {
    await server.close();
    await rm(folder, { recursive: true });
  });
  beforeEach(() => Promise.all([RECORD, SECRET].map(remove)));

  it("installs entries in their order, and only once", async () => {
    const pool = { apiVersion: "cni.test/v1", kind: "Pool", metadata: { name: "listed" } };
    const list = [secret("one"), chart("listed", "agent:1"), { manifests: [pool] }];
    expect(await installList(...list)).toBe("applied Secret tools/git, chart demo from demo, Pool listed");
    expect(await read("/api/v1/namespaces/tools")).not.toContain("privileged");
    await remove(SECRET);
    expect(await installList(...list)).toBe("no changes");
    expect(await read(SECRET)).toContain('"code":404');
  });

  it("follows castle.yaml until another tool takes over", async () => {
    await installList(secret("one"), chart("follows", "agent:1"));
    await installList(secret("two"), chart("follows", "agent:2"));
    for (const path of [SECRET, agentsPath("follows")])
      await patch(path, { metadata: { annotations: { "argocd.argoproj.io/tracking-id": "a" } } });
    expect(await installList(secret("three"), chart("follows", "agent:3"))).toBe(
      "no changes; 2 left to their owners",
    );
    expect(await read(SECRET)).toContain(btoa("two"));
    expect(await read(agentsPath("follows"))).toContain("agent:2");
  });

  it("leaves alone what the cluster had before, also after an edit", async () => {
    const existing = {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "git", namespace: "tools" },
      stringData: { token: "own" },
    };
    await applyObjects(server.api, [existing, buildAgents("adopted", "agent:9")], { fieldManager: "own" });
    for (const text of ["one", "two"])
      expect(await installList(secret(text), chart("adopted", text))).toBe(
        "no changes; 2 left to their owners",
      );
    expect(await read(SECRET)).toContain(btoa("own"));
  });

  it("resumes at the entry that failed, and lets a later entry override an object", async () => {
    await expect(installList(...listWithChart(""))).rejects.toMatchObject({ code: "kubernetes/helm-failed" });
    expect(await read(SECRET)).toContain(btoa("one"));
    await installList(...listWithChart("agent:1"));
    expect(await read(SECRET)).toContain(btoa("two"));
    expect(await read(agentsPath("resumed"))).toContain("agent:1");
    expect(await installList(...listWithChart("agent:1"))).toBe("no changes");
  });

  it("hides a value that the API server quotes", async () => {
    const manifest = {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name: "a", labels: { a: `\${KEY}` } },
    };
    const text = `${PROXMOX_SPEC}bootstrap: [{ manifests: [${JSON.stringify(manifest)}] }]\n`;
    const { castle } = parseOrThrow(
      text,
      "castle.yaml",
      provideValues(new Map([["KEY", new Secret("very secret")]])),
    );
    const installing = install(castle);
    await expect(installing).rejects.toThrow('Invalid value: "***"');
  });
});

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { Repository } from "../../../clients/git/repository.ts";
import { renderScaffold } from "../../../manifests/platform/overrides.ts";
import { parseSpec } from "../../../spec/parse.ts";
import { run } from "../../../support/run.ts";
import { Secret } from "../../../support/secret.ts";
import { createProxmoxInfrastructure } from "../../infrastructure/proxmox.ts";
import { prepareCertManager } from "./move-to-cert-manager.ts";

const SPEC = `castle: fortress
hypervisor: { proxmox: { endpoint: "https://pve.lan:8006", node: pve } }
network: { cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.210 }
nodes: { controlPlanes: { count: 3, from: 192.168.1.211 } }
ingress: { tls: { acme: letsencrypt } }
gitops: { repository: https://git.lan/k8s.git }
`;
let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-move-"));
});
afterAll(() => rm(folder, { recursive: true }));

/** A repository from a castle release that still had its own ACME controller. */
async function repositoryWith(name: string, override: string): Promise<Repository> {
  const url = join(folder, `${name}.git`);
  await run("git", ["init", "-q", "--bare", "-b", "main", url]);
  const author = { name: "castle", email: "castle@fortress.lan" };
  const repository = await Repository.open({
    url,
    branch: "main",
    author,
    environment: {},
    folder: join(folder, name),
  });
  const files = new Map([
    ["clusters/fortress/castle/certificates/deployment.yaml", Buffer.from("kind: Deployment\n")],
    ["clusters/fortress/overrides/certificates/kustomization.yaml", Buffer.from(override)],
  ]);
  const tip = await repository.fetchTip();
  const commit = await repository.commit(tip, { files, message: "before\n" });
  if (commit === undefined) throw new Error("there is something to commit");
  await repository.push(tip, commit);
  return repository;
}

function move(repository: Repository): Promise<void> {
  const parsed = parseSpec(SPEC, "castle.yaml");
  if ("problems" in parsed) throw new Error("the spec has problems");
  const { castle } = parsed;
  if (castle.hypervisor.kind !== "proxmox") throw new Error("the spec is for Proxmox");
  const infrastructure = createProxmoxInfrastructure(castle, castle.hypervisor, () => new Secret(""));
  const own = { castle, infrastructure, store: memoryStore(), signal: new AbortController().signal };
  return prepareCertManager(own, repository, { repository: { inside: "", outside: "" } });
}

it("a user's override of the old controller blocks the move, but castle's scaffold does not", async () => {
  await move(await repositoryWith("untouched", renderScaffold("certificates")));
  const own = "kind: Component\nresources: [mine.yaml]\n";
  await expect(move(await repositoryWith("own", own))).rejects.toMatchObject({
    code: "platform/override-left-over",
    hint: expect.stringContaining("clusters/fortress/overrides/cert-manager"),
  });
});

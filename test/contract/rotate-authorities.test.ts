import { X509Certificate } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { PHASES, type CaRotation, type AuthorityName } from "../../src/formats/secrets/ca-rotation.ts";
import { applyPhase, issueAdmin, readCaRotation } from "../../src/cluster/infrastructure/ca-rotation.ts";
import { parseClientCertificate } from "../../src/cluster/infrastructure/saved-credentials.ts";
import { restoreSecrets } from "../../src/features/restore/restore-secrets.ts";
import { CREDENTIAL_NAMES, type CaCluster, runPhases } from "../../src/features/rotate/ca/phases.ts";
import { compareConfigs } from "../../src/cluster/node/config-diff.ts";
import { withClientCertificate } from "../../src/clients/kubernetes/kubeconfig.ts";
import { type SecretStore, assertSameCastle } from "../../src/clients/secrets/store.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { run } from "../../src/support/run.ts";
import { Secret } from "../../src/support/secret.ts";
import {
  assertAuthoritiesCurrent,
  listTrusted,
  readAuthority,
  replaceAuthority,
} from "../../src/clients/talos/authorities.ts";
import { clusterIdentity } from "../../src/clients/talos/cluster-identity.ts";
import { renderConfigs } from "../../src/clients/talos/config.ts";
import { PROXMOX_ENVIRONMENT } from "../../src/clients/talos/node-environment.ts";
import { generateSecrets } from "../../src/clients/talos/secrets.ts";
import type { Talosctl } from "../../src/clients/talos/talosctl.ts";
import { DEFAULT_TALOS } from "../../src/spec/versions.ts";
import { talosComponents } from "../../src/support/versions.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { partOrSkip, proxmoxPartsStore } from "../fixtures/parts.ts";
import { kubeconfigFor } from "../fixtures/stub-api.ts";
import { fortressNode, fortressOnProxmox } from "../fixtures/talos/castle.ts";

const talosctl = await partOrSkip("talosctl", proxmoxPartsStore);

const created: Castle = {
  ...fortressOnProxmox,
  nodes: [fortressNode("controlplane", 1), fortressNode("controlplane", 2), fortressNode("worker", 1)],
};
/** Its configurations have the newest contract, in which the Kubernetes CA has its own document. */
const adopted: Castle = {
  ...created,
  talos: { ...created.talos, version: DEFAULT_TALOS },
  kubernetes: { version: talosComponents[DEFAULT_TALOS].kubernetes },
  nodes: created.nodes.map((node) => ({
    ...node,
    adopted: { contract: DEFAULT_TALOS, platform: "metal", patches: [] },
  })),
};

class Killed extends Error {}

/** The secrets and the nodes' configurations. The rotation is killed before the write with a given number. */
class Simulation {
  readonly secrets: Map<string, Secret>;
  readonly configs: Map<string, string>;
  readonly events: string[] = [];
  lost: string | undefined;
  readonly #first: CaRotation;
  #left = Infinity;

  constructor(first: CaRotation, secrets: ReadonlyMap<string, Secret>, configs: ReadonlyMap<string, string>) {
    this.#first = first;
    this.secrets = new Map(secrets);
    this.configs = new Map(configs);
  }

  /** @returns whether it has finished */
  async rotate(writes = Infinity, secrets = this.secrets): Promise<boolean> {
    this.#left = writes;
    const store = this.#openStore(secrets);
    const rotation = (await readCaRotation({ store })) ?? this.#first;
    const phases = runPhases(
      { castle: created, store, report: () => {}, now: () => new Date() },
      this.#cluster,
      rotation,
    );
    return phases.then(
      () => true,
      (error: unknown) => (error instanceof Killed ? false : Promise.reject(error)),
    );
  }

  #write(event: string): void {
    if (this.#left-- <= 0) throw new Killed();
    this.events.push(event);
  }

  /** Writes one secret at a time, as Infisical does. */
  #openStore(secrets: Map<string, Secret>): SecretStore {
    const put: SecretStore["put"] = async (values) => {
      for (const [name, value] of Object.entries(values)) {
        if (name === "talos-secrets")
          assertSameCastle("store", secrets.get(name)?.reveal(), value, (former) =>
            secrets.get(former)?.reveal(),
          );
        this.#write(name);
        await memoryStore(secrets).put({ [name]: value });
      }
    };
    return { ...memoryStore(secrets), put };
  }

  readonly #cluster: CaCluster = {
    roles: ["controlplane", "worker"],
    readConfig: ({ name }) =>
      name === this.lost
        ? Promise.reject(new CastleError("talos/unreachable", { message: `${name} does not respond` }))
        : Promise.resolve(this.configs.get(name) ?? ""),
    changeNode: ({ name }, { phase }, config) => {
      if (config === undefined) return Promise.resolve();
      this.#write(`${phase} ${name}`);
      this.configs.set(name, config.reveal());
      return Promise.resolve();
    },
    moveClients: () => Promise.resolve(this.#write("clients")),
    finish: () => Promise.resolve(this.#write("finish")),
    saveLocally: () => Promise.resolve(),
  };
}

const isSignedByAny = (certificate: string, authorities: readonly string[]) =>
  authorities.some((authority) =>
    new X509Certificate(certificate).verify(new X509Certificate(authority).publicKey),
  );

const reveal = (all: ReadonlyMap<string, Secret>) =>
  Object.fromEntries([...all].map(([key, value]) => [key, value.reveal()]));

describe.skipIf(talosctl === undefined)("the rotation of a CA", () => {
  let tool: Talosctl & { readonly path: string };
  let bundle: Secret;
  let newer: Secret;

  beforeAll(async () => {
    tool = { path: talosctl ?? "", folder: await mkdtemp(join(tmpdir(), "castle-rotate-")) };
    bundle = await generateSecrets(tool, "v1.11");
    newer = await generateSecrets(tool, "v1.11");
  });
  afterAll(() => rm(tool.folder, { recursive: true }));

  describe.each<[AuthorityName, string, Castle]>([
    ["talos", "castle created", created],
    ["kubernetes", "castle created", created],
    ["kubernetes", "castle adopted", adopted],
  ])("of %s, in a cluster that %s", (name, _origin, castle) => {
    let first: CaRotation;
    let secrets: ReadonlyMap<string, Secret>;
    let before: ReadonlyMap<string, string>;
    let after: ReadonlyMap<string, Secret>;
    const simulate = () => new Simulation(first, secrets, before);

    beforeAll(async () => {
      const [old, next] = [readAuthority(bundle, name), readAuthority(newer, name)];
      first = { cluster: clusterIdentity(bundle).id, name, phase: "trust", old, next };
      const { nodes, talosconfig } = await renderConfigs(tool, castle, PROXMOX_ENVIRONMENT, { bundle });
      before = new Map([...nodes].map(([node, config]) => [node, config.reveal()]));
      after = (
        await renderConfigs(tool, castle, PROXMOX_ENVIRONMENT, {
          bundle: replaceAuthority(bundle, name, next),
        })
      ).nodes;
      const issuer = readAuthority(bundle, "kubernetes");
      const admin = await issueAdmin("kubernetes", issuer, [issuer], new Date());
      const kubeconfig = withClientCertificate(
        kubeconfigFor("", "https://192.168.1.210:6443"),
        "admin",
        admin,
      );
      secrets = new Map(Object.entries({ "talos-secrets": bundle, talosconfig, kubeconfig }));
    });

    function expectAccess({ secrets: saved, configs }: Simulation): void {
      const file = CREDENTIAL_NAMES[name];
      const { certificate, authority } = parseClientCertificate(file, saved.get(file) ?? new Secret(""));
      const lists = [...configs.values()].map((config) => listTrusted(config, name));
      for (const trusted of lists) {
        expect(isSignedByAny(certificate, trusted)).toBe(true);
        expect(authority).toContain(trusted[0]);
        expect(trusted).toEqual(expect.arrayContaining(lists.map(([issuing]) => issuing)));
      }
    }

    async function expectRotated({ configs }: Simulation, saved: Map<string, Secret>): Promise<void> {
      for (const [node, wanted] of after)
        expect(compareConfigs(configs.get(node) ?? "", wanted.reveal())).toEqual([]);
      expect(saved.get("talos-secrets")?.reveal()).toBe(replaceAuthority(bundle, name, first.next).reveal());
      expect(await readCaRotation({ store: memoryStore(saved) })).toBeUndefined();
    }

    it("keeps access after a kill at every write, and ends with the configurations that castle up renders", async () => {
      const whole = simulate();
      await whole.rotate();
      expect(whole.events[0]).toBe("ca-rotation");
      for (const writes of whole.events.keys()) {
        const cluster = simulate();
        expect(await cluster.rotate(writes)).toBe(false);
        expectAccess(cluster);
        expect(await cluster.rotate()).toBe(true);
        expectAccess(cluster);
        await expectRotated(cluster, cluster.secrets);
        const changes = cluster.events.filter((event) => event.includes("fortress"));
        expect(changes).toHaveLength(PHASES.length * before.size);
        expect(cluster.events.lastIndexOf("clients")).toBeLessThan(
          cluster.events.indexOf("drop fortress-cp-1"),
        );
      }
    });

    it("completes only the current phase on the other nodes while one is lost", async () => {
      const whole = simulate();
      await whole.rotate();
      for (const phase of PHASES) {
        const cluster = simulate();
        await cluster.rotate(whole.events.indexOf(`${phase} fortress-cp-2`));
        cluster.lost = "fortress-w-1";
        await expect(cluster.rotate()).rejects.toMatchObject({
          hint: expect.stringContaining("castle replace fortress-w-1"),
        });
        expect(cluster.events.at(-1)).toBe(`${phase} fortress-cp-2`);
        expectAccess(cluster);
      }
    });

    it("does not trust the old CA again if a computer resumes with an earlier copy of the secrets", async () => {
      const cluster = simulate();
      await cluster.rotate(2);
      const copy = new Map(cluster.secrets);
      await cluster.rotate();
      const { length } = cluster.events;
      await cluster.rotate(Infinity, copy);
      expect(cluster.events.slice(length).filter((event) => event.includes("fortress"))).toEqual([]);
      await expectRotated(cluster, copy);
    });

    it("gives every phase a configuration that Talos accepts, and a worker no key", async () => {
      for (const phase of PHASES) {
        for (const node of ["fortress-cp-1", "fortress-w-1"]) {
          const config = applyPhase(before.get(node) ?? "", { ...first, phase }).reveal();
          const file = join(tool.folder, "node.yaml");
          await writeFile(file, config);
          const { stdout, stderr } = await run(tool.path, ["validate", "--mode=cloud", `--config=${file}`]);
          expect(stdout + stderr).toContain("is valid");
          const key = first.next.key.reveal();
          const hasKey = config.includes(btoa(key)) || config.includes(key.split("\n")[1] ?? "");
          expect(hasKey).toBe(phase !== "trust" && node === "fortress-cp-1");
        }
      }
    });

    it("is not undone in any phase by configurations from the earlier secrets", () => {
      for (const config of before.values()) {
        for (const phase of PHASES) {
          const active = applyPhase(config, { ...first, phase }).reveal();
          expect(() => assertAuthoritiesCurrent(active, new Secret(config))).toThrow(
            "newer than this computer's",
          );
        }
      }
    });

    it("survives the restore of an earlier backup, and is recovered from a later one", async () => {
      const cluster = simulate();
      await cluster.rotate();
      const current = reveal(cluster.secrets);
      const outdated = new Map(secrets);
      await restoreSecrets({ store: memoryStore(outdated) }, cluster.secrets);
      await restoreSecrets({ store: memoryStore(cluster.secrets) }, secrets);
      expect(reveal(cluster.secrets)).toEqual(current);
      expect(reveal(outdated)).toEqual(current);
    });
  });
});

import { X509Certificate, createPrivateKey } from "node:crypto";
import { mkdtemp, readFile, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import type { DiskEncryption } from "../../src/spec/castle.ts";
import { DEFAULT_TALOS } from "../../src/spec/versions.ts";
import { Secret } from "../../src/support/secret.ts";
import { run } from "../../src/support/run.ts";
import { renderConfigs, writeConfigs } from "../../src/clients/talos/config.ts";
import {
  createEtcdCredentials,
  createSnapshotCredentials,
} from "../../src/clients/talos/etcd-credentials.ts";
import type { NodeEnvironment } from "../../src/clients/talos/node-environment.ts";
import { labEnvironment, PROXMOX_ENVIRONMENT as proxmox } from "../../src/clients/talos/node-environment.ts";
import { generateSecrets } from "../../src/clients/talos/secrets.ts";
import type { Talosctl } from "../../src/clients/talos/talosctl.ts";
import { withTargets, readCredentials } from "../../src/clients/talos/talosconfig.ts";
import { partOrSkip, proxmoxPartsStore } from "../fixtures/parts.ts";
import { versions } from "../../src/support/versions.ts";
import { fortress, fortressNode, fortressOnProxmox } from "../fixtures/talos/castle.ts";

const found = await partOrSkip("talosctl", proxmoxPartsStore);
const path = found ?? "talosctl";

const lab = labEnvironment({ registry: "http://192.168.1.1:5000", discovery: "http://192.168.1.1:3000" });

describe.skipIf(found === undefined)("talosctl", () => {
  let tool: Talosctl;
  let secrets: Secret;
  beforeAll(async () => {
    tool = { path, folder: await mkdtemp(join(tmpdir(), "castle-talosctl-")) };
    secrets = await generateSecrets(tool, fortress.talos.version);
  });
  afterAll(async () => {
    await rm(tool.folder, { recursive: true });
  });

  it("has the version that castle pins", async () => {
    expect((await run(path, ["version", "--client", "--short"])).stdout).toContain(versions.talos);
  });

  it("signs a client certificate with etcd's authority", async () => {
    const { authority, certificate, key } = await createEtcdCredentials(secrets, new Date());
    const client = new X509Certificate(certificate);
    expect(client.verify(new X509Certificate(authority).publicKey)).toBe(true);
    expect(client.checkPrivateKey(createPrivateKey(key.reveal()))).toBe(true);
    expect(new X509Certificate(authority).subject).toContain("etcd");
  });

  it("signs a certificate whose only role is to back up etcd", async () => {
    const { authority, certificate, key } = await createSnapshotCredentials(secrets, new Date());
    const client = new X509Certificate(certificate);
    expect(client.subject).toBe("O=os:etcd:backup");
    expect(client.issuer).toBe("O=talos");
    expect(client.verify(new X509Certificate(authority).publicKey)).toBe(true);
    expect(client.checkPrivateKey(createPrivateKey(key.reveal()))).toBe(true);
  });

  it.each<[string, NodeEnvironment]>([
    ["container", lab],
    ["metal", proxmox],
    ["cloud", proxmox],
  ])("validates every node's configuration in %s mode", async (mode, environment) => {
    const folder = join(tool.folder, mode);
    const castle = {
      ...(environment === lab ? fortress : fortressOnProxmox),
      network: { ...fortress.network, ntp: ["192.168.1.2"] },
    };
    await writeConfigs(folder, await renderConfigs(tool, castle, environment, { bundle: secrets }));
    const files = await readdir(folder);
    expect(files).toEqual([...castle.nodes.map(({ name }) => `${name}.yaml`), "talosconfig"].sort());
    for (const file of files) expect((await stat(join(folder, file))).mode & 0o777).toBe(0o600);
    for (const { name } of castle.nodes) {
      const result = await run(path, [
        "validate",
        "--strict",
        "--mode",
        mode,
        "--config",
        join(folder, `${name}.yaml`),
      ]);
      expect(result.stderr + result.stdout).toContain(`is valid for ${mode} mode`);
    }
  });

  it.each<[string, DiskEncryption]>([
    ["a static key", { key: "static", state: false }],
    ["the node's id", { key: "nodeID", state: true }],
    ["a TPM", { key: "tpm", state: true }],
    ["a KMS", { key: { kms: "https://kms.lan:4443" }, state: true }],
  ])("validates disks that are unlocked by %s in metal mode", async (_what, encryption) => {
    const folder = await mkdtemp(join(tool.folder, "disks-"));
    const castle = { ...fortressOnProxmox, disks: { encryption }, nodes: [fortressNode("controlplane", 1)] };
    const keys = { bundle: secrets, diskKey: new Secret("only in the store") };
    await writeConfigs(folder, await renderConfigs(tool, castle, proxmox, keys));
    const file = join(folder, "fortress-cp-1.yaml");
    const result = await run(path, ["validate", "--strict", "--mode", "metal", "--config", file]);
    expect(result.stderr + result.stdout).toContain("is valid for metal mode");
    const volumes = parseAllDocuments(await readFile(file, "utf8"))
      .map((document): unknown => document.toJS())
      .filter((content) => JSON.stringify(content).includes("VolumeConfig"));
    expect(volumes).toHaveLength(encryption.state ? 2 : 1);
    expect(JSON.stringify(volumes).includes("only in the store")).toBe(encryption.key === "static");
  });

  it("validates a data disk, which has the stored key even if the system disk has another", async () => {
    const folder = await mkdtemp(join(tool.folder, "storage-"));
    const nodes = [{ ...fortressNode("controlplane", 1), storage: { size: 1 } }];
    const disks = { encryption: { key: "nodeID", state: true } } as const;
    const keys = { bundle: secrets, diskKey: new Secret("only in the store") };
    const talos = { ...fortress.talos, version: DEFAULT_TALOS };
    await writeConfigs(
      folder,
      await renderConfigs(tool, { ...fortressOnProxmox, talos, disks, nodes }, proxmox, keys),
    );
    const file = join(folder, "fortress-cp-1.yaml");
    await run(path, ["validate", "--strict", "--mode", "metal", "--config", file]);
    const documents = parseAllDocuments(await readFile(file, "utf8"));
    expect(documents.find((document) => document.get("kind") === "UserVolumeConfig")?.toJS()).toMatchObject({
      name: "castle",
      provisioning: { grow: true },
      mount: { secure: false },
      encryption: { keys: [{ static: { passphrase: "only in the store" } }] },
    });
  });

  it("renders the same bytes for the same cluster, environment and secrets", async () => {
    const [once, again] = await Promise.all([
      renderConfigs(tool, fortress, lab, { bundle: secrets }),
      renderConfigs(tool, fortress, lab, { bundle: secrets }),
    ]);
    const reveal = (configs: typeof once) =>
      [...configs.nodes].map(([name, config]) => [name, config.reveal()]);
    expect(reveal(again)).toEqual(reveal(once));
  });

  it("merges the user's patches last", async () => {
    const talos = {
      ...fortress.talos,
      patches: [
        { content: { machine: { network: { hostname: "all" }, sysctls: { a: "1" } } }, origin: { path: [] } },
      ],
    };
    const nodes = [
      {
        ...fortressNode("worker", 1),
        patches: [{ content: { machine: { network: { hostname: "own" } } }, origin: { path: [] } }],
      },
    ];
    const { nodes: rendered } = await renderConfigs(tool, { ...fortress, talos, nodes }, lab, {
      bundle: secrets,
    });
    const config: unknown = parse(rendered.get("fortress-w-1")?.reveal() ?? "");
    expect(config).toMatchObject({ machine: { network: { hostname: "own" }, sysctls: { a: "1" } } });
  });

  it("names the patch that it cannot apply", async () => {
    const talos = {
      ...fortress.talos,
      patches: [{ content: { machine: { netwrok: {} } }, origin: { path: [] } }],
    };
    await expect(renderConfigs(tool, { ...fortress, talos }, lab, { bundle: secrets })).rejects.toMatchObject(
      {
        code: "talos/render-failed",
      },
    );
  });

  it("leaves nothing behind that holds secrets", async () => {
    expect((await readdir(tool.folder)).filter((name) => name.startsWith(".talosctl"))).toEqual([]);
  });

  it("creates a talosconfig that castle can read and retarget, and that talosctl reads back", async () => {
    const { talosconfig } = await renderConfigs(tool, fortress, lab, { bundle: secrets });
    expect(readCredentials(talosconfig).certificate).toContain("BEGIN CERTIFICATE");
    const aimed = withTargets(talosconfig, { endpoints: ["127.0.0.1:40001"], nodes: ["192.168.1.211"] });
    await writeConfigs(join(tool.folder, "aimed"), { nodes: new Map(), talosconfig: aimed });
    const file = join(tool.folder, "aimed", "talosconfig");
    const info = await run(path, ["config", "info", "--talosconfig", file, "--output", "json"]);
    expect(JSON.parse(info.stdout)).toMatchObject({
      endpoints: ["127.0.0.1:40001"],
      nodes: ["192.168.1.211"],
    });
    expect(await readFile(file, "utf8")).toBe(aimed.reveal());
  });
});

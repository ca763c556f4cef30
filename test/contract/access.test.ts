import { X509Certificate, createPrivateKey } from "node:crypto";
import { mkdtemp, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { getAt } from "../../src/spec/config-tree.ts";
import { readAuthority } from "../../src/clients/talos/authorities.ts";
import { issueCredentials } from "../../src/clients/talos/client-certificate.ts";
import { splitDocuments } from "../../src/clients/talos/config-text.ts";
import { generateSecrets } from "../../src/clients/talos/secrets.ts";
import { castle } from "../fixtures/cli-context.ts";
import { partOrSkip, proxmoxPartsStore } from "../fixtures/parts.ts";

const talosctl = await partOrSkip("talosctl", proxmoxPartsStore);
const PROXMOX = `castle: home
hypervisor: { proxmox: { endpoint: "https://127.0.0.1:1", node: pve, datastore: d, imageDatastore: i, bridge: vmbr0 } }
network: { cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.10 }
`;

describe.skipIf(talosctl === undefined)("access for other people", () => {
  let cwd: string;
  const run = (...words: string[]) => castle({ cwd }, ...words);

  beforeAll(async () => {
    cwd = await mkdtemp(join(tmpdir(), "castle-access-"));
    vi.stubEnv("PATH", `${dirname(talosctl ?? "")}:${process.env["PATH"]}`);
    const page = await readFile(new URL("../../docs/tasks/access.md", import.meta.url), "utf8");
    const [, example = ""] = /```yaml\n(nodes:.*?)```/s.exec(page) ?? [];
    await writeFile(join(cwd, "castle.yaml"), PROXMOX + example);
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await rm(cwd, { recursive: true });
  });

  it("--role without secrets suggests their recovery, because the cluster may exist", async () => {
    const { stderr } = await run("kubeconfig", "--role", "reader");
    expect(stderr).toContain("[lifecycle/not-raised]");
    expect(stderr).toContain("castle secrets recover");
  });

  it("the OIDC patch of docs/tasks/access.md is valid, and reaches the API server", async () => {
    expect(await run("validate")).toMatchObject({ exit: 0, stderr: expect.not.stringContaining("!") });
    const first = await run("render", "--to", "out");
    expect(first).toMatchObject({
      exit: 0,
      stderr: expect.stringMatching(/Created the secrets .*home.secrets.age/),
    });
    expect(await run("render", "--to", "out")).toMatchObject({
      exit: 0,
      stderr: expect.not.stringContaining("Created"),
    });
    const files = await readdir(join(cwd, "out"), { recursive: true });
    const file = files.find((name) => name.endsWith("home-cp-1.yaml")) ?? "";
    const [config] = splitDocuments(await readFile(join(cwd, "out", file), "utf8"));
    expect(getAt(config, "cluster.apiServer.extraArgs")).toMatchObject({
      "oidc-issuer-url": "https://id.example.com",
      "oidc-groups-prefix": "oidc:",
    });
  });

  it("--dry-run reports the role and the expiry, and issues nothing", async () => {
    const { stdout } = await run(
      "talosconfig",
      "--role",
      "operator",
      "--ttl",
      "1d2h30m",
      "--dry-run",
      "-o",
      "json",
    );
    expect(JSON.parse(stdout)).toMatchObject({
      role: "operator",
      user: "operator",
      expires: "2026-01-03T05:34:05.000Z",
      dryRun: true,
    });
    expect(await readdir(join(cwd, ".castle", "home"))).not.toContain("issued");
  });

  it.each(["reader", "operator"])("a talosconfig for the role %s comes with a warning", async (role) => {
    const words = ["talosconfig", "--role", role, "--dry-run"];
    expect((await run(...words)).stderr).toMatch(/join token.*castle kubeconfig --role reader/s);
    expect(JSON.parse((await run(...words, "-o", "json")).stdout)).toMatchObject({
      warnings: [{ message: expect.stringContaining("castle rebuild --new-cluster-secrets") }],
    });
  });

  it("a reader's kubeconfig comes without a warning", async () => {
    expect(await run("kubeconfig", "--role", "reader", "--dry-run")).toMatchObject({ exit: 0, stderr: "" });
  });

  it.each([
    ["--role reader --ttl 0m", "from 1m to 365d"],
    ["--role reader --ttl 366d", "from 1m to 365d"],
    ["--role reader --ttl 12", "from 1m to 365d"],
    ["--role reader --user system:kube-scheduler", "at most 64 letters"],
    ["--role reader --user ../x", "at most 64 letters"],
    ["--role operator", "reader"],
    ["--ttl 12h", "need --role"],
  ])("kubeconfig %s is refused", async (flags, message) => {
    const { stdout, stderr, exit } = await run("kubeconfig", ...flags.split(" "));
    expect(stderr).toContain(message);
    expect(stdout).toBe("");
    expect(exit).not.toBe(0);
  });

  it("each CA signs a client certificate with the user, the group and the exact expiry", async () => {
    const bundle = await generateSecrets({ path: talosctl ?? "", folder: cwd }, "v1.11");
    for (const [name, year] of [
      ["talos", 2030],
      ["kubernetes", 2051],
    ] as const) {
      const expires = new Date(Date.UTC(year, 1, 2, 3, 4, 5));
      const identity = { user: "guest", group: "os:reader", now: new Date(), expires };
      const { authority, certificate, key } = await issueCredentials(readAuthority(bundle, name), identity);
      const client = new X509Certificate(certificate);
      expect(client).toMatchObject({
        subject: "O=os:reader\nCN=guest",
        ca: false,
        keyUsage: ["1.3.6.1.5.5.7.3.2"],
      });
      expect(new Date(client.validTo)).toEqual(expires);
      expect(client.verify(new X509Certificate(authority).publicKey)).toBe(true);
      expect(client.checkPrivateKey(createPrivateKey(key.reveal()))).toBe(true);
    }
  });
});

import { X509Certificate } from "node:crypto";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { documents } from "../../src/cli/documents.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { BlogCastle } from "./blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { bootsOf, nodesOf } from "./cluster.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { fetchPage } from "./page-visit.ts";
import type { ProbeSummary } from "../fixtures/open-loop/open-loop.ts";

const NAME = "t-ca";
const SECRETS = `${NAME}.secrets.age`;
const SPEC = `nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
backup: { to: s3://backups/ca, schedule: "0 3 * * *" }
`;

const copySecrets = (from: CastleCommand, to: CastleCommand) =>
  cp(join(from.folder, SECRETS), join(to.folder, SECRETS));
const readError = async (computer: CastleCommand, ...args: string[]): Promise<unknown> =>
  JSON.parse((await computer.try(...args, "-o", "json")).stdout);

describe.skipIf(!canRunLab)("credentials for others, and the rotation of both CAs", () => {
  let castle: CastleCommand;
  /** A second computer, whose .castle folder is from before the rotations. */
  let other: CastleCommand;
  let blog: BlogCastle;
  let s3: S3Server;
  let backup: string;
  let visits: ProbeSummary | undefined;
  let before: Awaited<ReturnType<typeof listRunning>>;

  const locate = (name: string) => join(castle.folder, name);
  const save = async (name: string, ...args: string[]) => writeFile(locate(name), await castle.run(...args));
  const call = async (program: "kubectl" | "talosctl", file: string, args: readonly string[]) => {
    const flag = program === "kubectl" ? "--kubeconfig" : "--talosconfig";
    const { all, exitCode } = await execa(await part(program), [flag, locate(file), ...args], {
      reject: false,
      all: true,
    });
    return `${exitCode === 0 ? "accepted" : "failed"}: ${all}`;
  };
  const kubectl = (file: string, ...args: string[]) => call("kubectl", file, args);
  const talosctl = (file: string, ...args: string[]) => call("talosctl", file, args);
  const readSystemConfig = (name: string, key: string) =>
    castle.kubectl("-n", "kube-system", "get", "configmap", name, "-o", `jsonpath={.data.${key}}`);
  const reader = (...args: string[]) => kubectl("reader.kubeconfig", ...args);

  async function listRunning() {
    const containers = "jsonpath={.items[*].status.containerStatuses[*].containerID}";
    return {
      boots: await bootsOf(castle, await nodesOf(castle)),
      site: await castle.kubectl("-n", "site-blog", "get", "pods", "-o", containers),
    };
  }

  /** Kills the rotation this many milliseconds after the first nodes begin to use the new CA. */
  async function killRotation(credential: string, delay: number): Promise<void> {
    const running = castle.start("rotate", credential, "--yes");
    let output = "";
    running.stderr.on("data", (chunk: Buffer) => {
      output += chunk.toString();
      if (chunk.includes("… All nodes use the new CA")) setTimeout(() => running.kill("SIGKILL"), delay);
    });
    expect((await running).signal, `${credential}: ${output}`).toBe("SIGKILL");
  }

  /** The old client certificate with the current CA, as someone who ignores the server's certificate would use it. */
  async function trustCurrent(file: string, credential: string, field: RegExp): Promise<void> {
    const [current = ""] = field.exec(await castle.run(credential)) ?? [];
    await writeFile(locate(file), (await readFile(locate(file), "utf8")).replace(field, current));
  }

  async function expectTalosRefuses(file: string): Promise<void> {
    await trustCurrent(file, "talosconfig", /\bca: \S+/);
    for (const { address } of await nodesOf(castle))
      expect(await talosctl(file, "-n", address, "version")).toMatch(/^failed.*(?:tls:|Unavailable)/s);
  }

  async function expectKubernetesRefuses(file: string): Promise<void> {
    await trustCurrent(file, "kubeconfig", /certificate-authority-data: \S+/);
    expect(await kubectl(file, "get", "--raw=/api")).toMatch(/^failed.*(?:Unauthorized|logged in)/s);
    const delegated = await readSystemConfig("extension-apiserver-authentication", "client-ca-file");
    expect(delegated.trim()).toBe((await readSystemConfig("kube-root-ca.crt", String.raw`ca\.crt`)).trim());
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    s3 = await startS3Server();
    Object.assign(castle.env, s3.environment);
    blog = await BlogCastle.create(castle, SPEC);
    await castle.kubectl("create", "configmap", "canary");
    const { name } = await castle.ask(z.object({ name: z.string() }), "backup", "--to", locate("kept"));
    backup = join(locate("kept"), name);
    other = await castle.elsewhere();
    Object.assign(other.env, s3.environment);
    await cp(locate("config"), join(other.folder, "config"), { recursive: true });
    await copySecrets(castle, other);
    await other.run("login");
    await Promise.all([save("old.kubeconfig", "kubeconfig"), save("old.talosconfig", "talosconfig")]);
    before = await listRunning();
  });
  afterAll(() => Promise.all([castle.remove(), s3.stop(), rm(other.folder, { recursive: true })]));

  describe("--role", () => {
    it("kubeconfig --role reader reads pods and nodes, and can neither write nor read Secrets", async () => {
      const admin = await readFile(join(castle.home, "kubeconfig"), "utf8");
      const issued = await castle.ask(
        documents.CredentialIssued,
        "kubeconfig",
        "--role",
        "reader",
        "--ttl",
        "1h30m",
        "--user",
        "guest",
      );
      await cp(issued.file ?? "", locate("reader.kubeconfig"));
      expect(await reader("get", "pods,nodes", "-A")).toMatch(/^accepted.*coredns/s);
      expect(await reader("create", "configmap", "written")).toMatch(/^failed.*"guest" cannot create/s);
      expect(await reader("delete", "configmap", "canary")).toMatch(/^failed.*cannot delete/s);
      expect(await reader("get", "secrets", "-A")).toMatch(/^failed.*cannot list/s);
      const [, data = ""] =
        /client-certificate-data: (\S+)/.exec(await readFile(locate("reader.kubeconfig"), "utf8")) ?? [];
      expect(new Date(new X509Certificate(atob(data)).validTo)).toEqual(new Date(issued.expires));
      expect(await readFile(join(castle.home, "kubeconfig"), "utf8")).toBe(admin);
    });

    it("kubeconfig --role admin writes", async () => {
      await save("minute.kubeconfig", "kubeconfig", "--role", "admin", "--ttl", "1m");
      expect(await kubectl("minute.kubeconfig", "create", "configmap", "written")).toMatch(/^accepted/);
    });

    it("talosconfig --role reader reads services, and neither the machine configuration nor files", async () => {
      await save("reader.talosconfig", "talosconfig", "--role", "reader");
      expect(await talosctl("reader.talosconfig", "services")).toMatch(/^accepted.*kubelet/s);
      for (const args of [
        ["get", "machineconfig"],
        ["read", "/etc/os-release"],
        ["service", "kubelet", "restart"],
      ])
        expect(await talosctl("reader.talosconfig", ...args)).toMatch(/^failed.*not authorized/s);
    });
  });

  describe("rotate", () => {
    stopAfterFailure();

    it("a killed rotation of the Talos CA leaves status and backup working, and up names the command", async () => {
      await killRotation("talos-ca", 200);
      await castle.run("status");
      await castle.run("backup", "--to", locate("meanwhile"));
      for (const command of [
        ["up"],
        ["rotate", "kubernetes-ca", "--yes"],
        ["talosconfig", "--role", "reader"],
      ])
        expect(await readError(castle, ...command)).toMatchObject({ hint: "castle rotate talos-ca" });
    });

    it("another computer finishes it, and the old talosconfigs are refused", async () => {
      await copySecrets(castle, other);
      const result = await other.ask(documents.CredentialRotated, "rotate", "talos-ca", "--yes");
      expect(result).toMatchObject({ done: true, resumes: true });
      await copySecrets(other, castle);
      for (const { address } of await nodesOf(castle)) await castle.talosctl("-n", address, "version");
      await expectTalosRefuses("old.talosconfig");
      await expectTalosRefuses("reader.talosconfig");
      expect(await listRunning()).toEqual(before);
    });

    it("a kubeconfig is refused after its lifetime", async () => {
      await expect
        .poll(() => kubectl("minute.kubeconfig", "get", "--raw=/api"), EVENTUALLY)
        .toMatch(/^failed.*logged in/s);
    });

    it("a killed rotation of the Kubernetes CA resumes, restarts no site, and names the API clients of the user", async () => {
      const image = await castle.kubectl(
        "-n",
        "site-blog",
        "get",
        "deployment/web",
        "-o",
        "jsonpath={..containers[0].image}",
      );
      await castle.kubectl("create", "deployment", "operator", `--image=${image}`);
      await castle.kubectl(
        "create",
        "rolebinding",
        "operator",
        "--clusterrole=view",
        "--serviceaccount=default:default",
      );
      const stop = await blog.visitors({ interval: 200 });
      await killRotation("kubernetes-ca", 10_000);
      expect(await readError(castle, "up")).toMatchObject({ hint: "castle rotate kubernetes-ca" });
      const { stdout, stderr, exitCode } = await castle.try("rotate", "kubernetes-ca", "--yes");
      visits = await stop();
      console.log(`During the rotation, ${visits.lost} of ${visits.answers.length} requests failed`);
      expect(exitCode, `${stdout}\n${stderr}`).toBe(0);
      expect(stdout).toContain("-n default rollout restart deployment/operator");
      expect(stderr).not.toContain("Not all system pods");
      expect(await listRunning()).toEqual(before);
      await expectKubernetesRefuses("old.kubeconfig");
      await expectKubernetesRefuses("reader.kubeconfig");
    });

    it("Flux, Traefik and the scheduled backups work with the new CAs", async () => {
      const { public: published } = await blog.publish();
      expect(published.files).toBeGreaterThan(0);
      await castle.kubectl("-n", "castle-storage", "create", "job", "now", "--from=cronjob/backup");
      await castle.kubectl(
        "-n",
        "castle-storage",
        "wait",
        "job/now",
        "--for=condition=Complete",
        "--timeout=2m",
      );
      await castle.run("plan");
    });

    it("a computer with the secrets from before the rotation cannot bring the old CA back", async () => {
      await other.spec("nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n");
      expect(await readError(other, "up")).toMatchObject({ code: "talos/secrets-outdated" });
      await other.run("secrets", "recover", "--from", "s3://backups/ca");
      expect(await other.kubectl("get", "configmap", "canary")).toContain("canary");
    });

    it("a backup from before both rotations restores, and the restored cluster refuses the old CAs", async () => {
      await castle.kubectl("delete", "configmap", "canary");
      await castle.run("restore", backup, "--yes");
      expect(await castle.kubectl("get", "configmap", "canary")).toContain("canary");
      expect((await fetchPage(castle, blog.ingress)).status).toBe(200);
      await expectTalosRefuses("old.talosconfig");
      await expectKubernetesRefuses("old.kubeconfig");
    });

    it("a node that is off stops a rotation before the secrets change", async () => {
      const saved = await readFile(locate(SECRETS), "utf8");
      await castle.run("lab", "power", "cut", `${NAME}-worker-1`);
      for (const credential of ["talos-ca", "kubernetes-ca"])
        expect(await readError(castle, "rotate", credential, "--yes")).toMatchObject({
          code: "talos/unreachable",
        });
      expect(await readFile(locate(SECRETS), "utf8")).toBe(saved);
    });
  });

  it("the site has answered every request during the rotation of the Kubernetes CA", () => {
    expect(visits?.failures).toEqual({});
  });
});

import { rm, writeFile } from "node:fs/promises";
import { z } from "zod";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { queryName } from "../../src/cluster/examination/examine/name-query.ts";
import { dialLan } from "../../src/lab/lan/dial.ts";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { poll } from "../../src/support/poll.ts";
import { run } from "../../src/support/run.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { sopsFile } from "../fixtures/sops-file.ts";
import { COMMAND_INTERVAL_MS, CastleCommand } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { INGRESS_HOST, ownWorkload, ROUTE_HOST } from "./own-workload.ts";
import { countOrders, type PageVisit, visit } from "./page-visit.ts";
import { manifestsUrl, personGit } from "./person-git.ts";
import { containsSecret, secretsOf } from "./secrets.ts";

const NAME = "t-cert";
const HOST = `blog.${NAME}.lan`;
const INGRESS = "192.168.1.230";
/** After the shift by ten. */
const SHIFTED = { to: "192.168.1.221", pool: "192.168.1.240-192.168.1.249", ingress: "192.168.1.240" };

const certsShape = z.object({
  certificates: z.array(z.object({ host: z.string(), state: z.literal("valid"), daysLeft: z.literal(89) })),
});
const ownShape = z.object({ own: z.array(z.object({ hosts: z.array(z.string()), state: z.string() })) });
const namesShape = z.object({
  secrets: z.array(z.object({ name: z.string(), pending: z.literal(false) })),
  cluster: z.array(z.object({ namespace: z.string(), name: z.string() })),
});
const recipientShape = z.object({ sopsRecipient: z.string() });
const loginShape = z.object({ answers: z.literal(true) });

/** One castle, created, shifted and created again: what it has to keep to come back as the same to its visitors. */
describe.skipIf(!canRunLab)("a cluster that is rebuilt", () => {
  let castle: CastleCommand;
  let before: PageVisit;
  /** Of the first `castle up`; more than one where the authority had a bad moment. */
  let ordered: number;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(`nodes: { controlPlanes: { count: 1 }, workers: { count: 2 } }
gitops: {}
ingress: { tls: { dns: { provider: cloudflare, zones: [apps.${NAME}.lan] } }, hosts: ["*.apps.${NAME}.lan"] }
`);
    await castle.run("up", "--install-tools");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("has saved its certificate and its other secrets in the store", async () => {
    expect((await castle.ask(certsShape, "certs")).certificates).toMatchObject([{ host: HOST }]);
    const { secrets, cluster } = await castle.ask(namesShape, "secrets");
    const kept = [`certificate-${HOST}`, "kubeconfig", "sops-age-key", "talos-secrets", "talosconfig"];
    expect(secrets.map(({ name }) => name)).toEqual(expect.arrayContaining(kept));
    const flux = ["flux-system/git-access", "flux-system/sops-age"];
    expect(cluster.map(({ namespace, name }) => `${namespace}/${name}`)).toEqual(
      expect.arrayContaining([...flux, "site-blog/web-tls"]),
    );
    before = await visit(castle, INGRESS);
    expect(before.status).toBe(200);
    ordered = await countOrders(castle);
    expect(ordered).toBeGreaterThan(0);
  });

  it("issues certificates for the user's own Ingress and HTTPRoutes, including a wildcard", async () => {
    const list = { apiVersion: "v1", kind: "List", items: ownWorkload };
    await castle.kubectl("apply", "-f", await castle.file("shop.json", list));
    await poll(
      async () => {
        const { own } = await castle.ask(ownShape, "certs");
        return own.length === 2 && own.every(({ state }) => state === "valid") ? true : undefined;
      },
      {
        interval: COMMAND_INTERVAL_MS,
        timeout: 60_000,
        onTimeout: () => new Error("the shop has no certificates"),
      },
    );
    expect(await visit(castle, INGRESS, INGRESS_HOST)).toMatchObject({ status: 200 });
    expect(await visit(castle, INGRESS, ROUTE_HOST)).toMatchObject({ status: 200 });
    await castle.kubectl("delete", "namespace", "shop");
    ordered = await countOrders(castle);
  });

  it("has no secret in its repository", async () => {
    const lab = await castle.lab();
    const token = lab.descriptor.lan.git?.token ?? "";
    const url = manifestsUrl(lab, NAME);
    const mirror = `${castle.folder}/mirror.git`;
    await run("git", ["clone", "-q", "--mirror", url, mirror], { env: { GIT_TERMINAL_PROMPT: "0" } });
    const { stdout } = await run("git", ["-C", mirror, "log", "--all", "-p", "--format=%B"]);
    expect(stdout).toContain("kustomization");
    expect(containsSecret(stdout, [...(await secretsOf(castle)), token])).toBe(false);
    await rm(mirror, { recursive: true });
  });

  it("decrypts a Secret that the user encrypted for it in Git", async () => {
    const { sopsRecipient } = await castle.ask(recipientShape, "secrets");
    const folder = `${castle.folder}/manifests`;
    await castle.run("lab", "manifests", folder);
    const git = personGit(folder);
    const overrides = `${folder}/clusters/${NAME}/overrides/sites`;
    const own = { namespace: "site-blog", name: "own", stringData: { greeting: "from its owner" } };
    await writeFile(`${overrides}/own.yaml`, await sopsFile(own, sopsRecipient, new Date()));
    const component =
      "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources: [own.yaml]\n";
    await writeFile(`${overrides}/kustomization.yaml`, component);
    await git("add", "-A");
    await git("commit", "-qm", "A Secret of my own");
    await git("push", "-q", "origin", "HEAD:main");
    await castle.run("reconcile");
    const greeting = "jsonpath={.data.greeting}";
    const opened = await castle.kubectl("-n", "site-blog", "get", "secret", "own", "-o", greeting);
    expect(Buffer.from(opened, "base64").toString()).toBe("from its owner");
    expect(await git("log", "-p", "--all")).not.toContain("from its owner");
  });

  it("accepts a login from another machine that has the spec and the identity", async () => {
    const elsewhere = await castle.elsewhere();
    try {
      await run("cp", [`${castle.folder}/${NAME}.secrets.age`, elsewhere.folder]);
      elsewhere.env["CASTLE_AGE_IDENTITY"] = `${castle.folder}/config/castle/identity`;
      await elsewhere.ask(loginShape, "login");
      expect((await elsewhere.kubectl("get", "nodes", "-o", "name")).split("\n")).toHaveLength(3);
    } finally {
      await rm(elsewhere.folder, { recursive: true });
    }
  });

  it("keeps its certificate and Git content after a shift, and moves its pool, DNS name and site", async () => {
    await castle.run("shift", "--to", SHIFTED.to, "--yes");
    const pools = ["-n", "metallb-system", "get", "ipaddresspools", "-o"];
    expect(await castle.kubectl(...pools, "jsonpath={.items[*].spec.addresses[*]}")).toBe(SHIFTED.pool);
    const { descriptor } = await castle.lab();
    const nameServer = await dialLan(descriptor.lan.socket, "192.168.1.1", 53);
    expect(await queryName(nameServer, HOST)).toEqual([SHIFTED.ingress]);
    expect(await visit(castle, SHIFTED.ingress)).toEqual(before);
    // The lab stayed, and with it the authority's log.
    expect(await countOrders(castle)).toBe(ordered);
    await castle.run("reconcile");
    expect(await castle.kubectl("-n", "site-blog", "get", "secret", "own", "-o", "name")).toBe("secret/own");
  });

  it("has the same certificate after down and up, without a new order", async () => {
    await castle.run("down", "--yes");
    await castle.run("up");
    const after = await visit(castle, SHIFTED.ingress);
    expect(after).toEqual(before);
    expect(await countOrders(castle)).toBe(0);
    // What its owner pushed came back with it.
    expect(await castle.kubectl("-n", "site-blog", "get", "secret", "own", "-o", "name")).toBe("secret/own");
    expect((await castle.ask(certsShape, "certs")).certificates).toMatchObject([{ host: HOST }]);
    await castle.run("down", "--yes");
    await castle.run("lab", "down", "--yes");
    expect(await findLabLeftovers({ lab: NAME, states: castle.labs.states })).toEqual([]);
  });
});

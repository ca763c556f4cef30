import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { serverCertificate } from "../../src/lab/hypervisor/certificate.ts";
import type { KubernetesApi } from "../../src/clients/kubernetes/api.ts";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { ownSecret } from "../../src/clients/kubernetes/castle-secrets.ts";
import { adoptClusterCertificates } from "../../src/cluster/platform/certificates/certificate.ts";
import { readCertificates } from "../../src/cluster/platform/certificates/certificate-state.ts";
import {
  restoreCertificates,
  saveNewCertificates,
} from "../../src/cluster/platform/certificates/saved-certificates.ts";
import { waitForCertificates } from "../../src/cluster/platform/certificates/wait-for-certificates.ts";
import { platformComponents } from "../../src/manifests/platform/components.ts";
import { siteIssuer } from "../../src/manifests/platform/issuers.ts";
import { SourceObjects } from "../../src/manifests/platform/sources.ts";
import { encryptedFileStore } from "../../src/clients/secrets/encrypted-file.ts";
import { ageIdentity } from "../../src/clients/secrets/identity.ts";
import { poll } from "../../src/support/poll.ts";
import { run } from "../../src/support/run.ts";
import { type ApiServer, openApiServer, start } from "../fixtures/api-server.ts";
import { serveSplitZone } from "../fixtures/name-servers.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { startPebble } from "../fixtures/pebble.ts";
import { parseCastle } from "../fixtures/proxmox-spec.ts";
import { readPlatformSources } from "../fixtures/read-platform-sources.ts";
import { freePort, freePorts } from "../fixtures/free-ports.ts";

const SITE = { name: "blog", host: "blog.tazlab.net" };
const NAMESPACE = "site-blog";

/** cert-manager's own label: where it has to add that, it may order another certificate. */
const KNOWN = { "controller.cert-manager.io/fao": "true" };

const ACCOUNT_KEY = Buffer.alloc(32, 1).toString("base64url");

const now = () => new Date();

/** The real cert-manager and the real pebble, on two clusters one after the other: real API servers. */
describe.skipIf(!canRunLab)("certificates in a cluster", () => {
  let folder: string;
  let directory: string;
  let chain: string;
  let key: string;
  let zone: Awaited<ReturnType<typeof serveSplitZone>>;
  /** Changes to ingress.tls. */
  let tlsSettings: object = {};
  /** The number of `ends` that belong to all tests. */
  let shared = 0;
  const ends: (() => Promise<void>)[] = [];
  const store = () =>
    encryptedFileStore({
      path: join(folder, "x.secrets.age"),
      identity: (locked) => ageIdentity(join(folder, "identity"), undefined, locked),
      now,
    });
  const orders = async () =>
    (await readFile(join(folder, "pebble.log"), "utf8")).match(/Added order/g)?.length ?? 0;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-certificates-"));
    sources = await readPlatformSources();
    ({ certificate: authority } = await serverCertificate(folder, "IP:127.0.0.1"));
    zone = await serveSplitZone("tazlab.net", await readFile(join(folder, "tls.pem"), "utf8"));
    ends.push(zone.close);
    directory = await pebble("pebble");
    shared = ends.length;
    // As an authority gives it: named after its host.
    const [certificateFile, keyFile] = [join(folder, "site.pem"), join(folder, "site.key")];
    const subject = [
      "-subj",
      `/CN=${SITE.host}`,
      "-addext",
      `subjectAltName=DNS:${SITE.host}`,
      "-days",
      "90",
    ];
    const pair = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-noenc"];
    await run("openssl", ["req", "-x509", ...pair, "-keyout", keyFile, "-out", certificateFile, ...subject]);
    [chain, key] = await Promise.all([readFile(certificateFile, "utf8"), readFile(keyFile, "utf8")]);
  });
  afterEach(async () => {
    tlsSettings = {};
    for (const end of ends.splice(shared).toReversed()) await end();
  });
  afterAll(async () => {
    for (const end of ends.toReversed()) await end();
    await rm(folder, { recursive: true, force: true });
  });

  it("are adopted by cert-manager from castle's former controller, without a new order", async () => {
    const { api, issuer } = await cluster("standing");
    await createFormerSecret(api);
    await adoptClusterCertificates(api, [SITE], issuer);
    expect(await secretLabels(api)).toMatchObject(KNOWN);
    await request(api);
    expect(await valid(api)).toMatchObject({ host: SITE.host, secret: `${NAMESPACE}/web-tls` });
    const context = { api, sites: [SITE], issuer: issuer.name, now: now() };
    expect(await saveNewCertificates({ ...context, store: store() })).toEqual([SITE.host]);
    expect(await saveNewCertificates({ ...context, store: store() })).toEqual([]);
    expect(await orders()).toBe(0);
  });

  it("are restored from the store to a new cluster without an order, unless the CA differs", async () => {
    const { api, issuer } = await cluster("rebuilt");
    const context = { api, sites: [SITE], issuer: issuer.name, now: now(), store: store() };
    expect(await restoreCertificates({ ...context, directory: "https://elsewhere/dir" })).toEqual([]);
    expect(await restoreCertificates({ ...context, directory })).toEqual([SITE.host]);
    expect(await restoreCertificates({ ...context, directory })).toEqual([]);
    expect(await secretLabels(api)).toMatchObject(KNOWN);
    await request(api);
    expect(await valid(api)).toMatchObject({ issuer: SITE.host, daysLeft: 89 });
    expect(await orders()).toBe(0);
  });

  it("are ordered again if the Secret does not name its issuer", async () => {
    const { api } = await cluster("unknown");
    await createFormerSecret(api);
    await request(api);
    await expect.poll(orders, { timeout: 30_000 }).toBe(1);
  });

  it("are not waited for if the issuer is refused, unless the refusal is from before a correction", async () => {
    const acme = await pebble("strict", {
      externalAccountBindingRequired: true,
      externalAccountMACKeys: { me: ACCOUNT_KEY },
    });
    tlsSettings = { acme };
    const { api, issuer } = await cluster("refused");
    const giveKey = (secret: string) => {
      const metadata = { namespace: "cert-manager", name: `${issuer.name}-eab` };
      return applyObjects(api, [ownSecret(metadata, { secret })]);
    };
    await giveKey(Buffer.alloc(32, 2).toString("base64url"));
    await request(api);
    for (const [settings, hint] of [
      [{}, "ingress.tls.eab"],
      [{ ca: chain }, "ingress.tls.ca"],
      [{ acme: `${acme}-typo` }, "check acme"],
      [{ eab: "me" }, "CASTLE_EAB_KEY"],
    ] as const) {
      tlsSettings = { acme, ...settings };
      await applyObjects(
        api,
        objects().filter(({ kind }) => kind === "ClusterIssuer"),
      );
      await expect(wait(api)).rejects.toMatchObject({
        code: "platform/certificate-failed",
        message: expect.stringContaining("cannot order certificates"),
        hint: expect.stringContaining(hint),
      });
    }
    // The refusal is still there when castle looks, because cert-manager is restarting.
    await ends.pop()?.();
    await giveKey(ACCOUNT_KEY);
    await expect(wait(api, 2_000)).rejects.toThrow("Not all site certificates were issued");
  });

  it("are waited for while the CA is unreachable", async () => {
    tlsSettings = { acme: `https://127.0.0.1:${await freePort()}/dir` };
    const { api } = await cluster("away");
    await request(api);
    await expect.poll(() => readMessage(api), { timeout: 60_000 }).toContain("connection refused");
    await expect(wait(api, 2_000)).rejects.toThrow("Not all site certificates were issued");
  });

  it("stall behind a router that serves the zone, and continue with DNS over HTTPS and the same order", async () => {
    const dns = { provider: "rfc2136", settings: { nameserver: zone.router } };
    tlsSettings = { dns, recursiveNameservers: [zone.router], recursiveNameserversOnly: false };
    const { api, server } = await cluster("router");
    await request(api);
    await expect
      .poll(() => readMessage(api), { timeout: 60_000 })
      .toContain("Could not determine authoritative");
    const ordered = await orders();
    await ends.pop()?.();
    tlsSettings = { dns, recursiveNameservers: [zone.doh] };
    await controller("doh", server);
    // After this check, cert-manager sleeps for a minute.
    await expect
      .poll(() => readFile(join(folder, "doh.log"), "utf8"), { timeout: 60_000 })
      .toContain("waiting DNS record TTL");
    expect(await orders()).toBe(ordered);
  });

  async function readMessage(api: KubernetesApi) {
    return (await readCertificates(api, castle(), { now: now() })).sites[0]?.message;
  }

  function wait(api: KubernetesApi, timeout = 60_000) {
    const verdict = { kind: "true", words: "" } as const;
    const applied = {
      revision: "0",
      current: true,
      isOutdated: false,
      isUpdating: false,
      source: "",
      verdict,
      health: verdict,
    };
    const latest = async () => ({ sources: new Map(), components: new Map([["cert-manager", applied]]) });
    const context = {
      castle: castle(),
      report: () => {},
      now,
      signal: new AbortController().signal,
      timeout,
    };
    return waitForCertificates(context, { api, latest }, async () => {});
  }

  /** With cert-manager's definitions, its controller and the issuer. */
  async function cluster(name: string) {
    const server = await openApiServer();
    ends.push(() => server.close());
    const { api } = server;
    const platform = objects();
    const wanted = platform.filter(
      ({ kind, metadata }) =>
        kind === "Namespace" ||
        kind === "ClusterIssuer" ||
        (kind === "CustomResourceDefinition" && metadata.name.endsWith("cert-manager.io")),
    );
    await applyObjects(api, wanted);
    await controller(name, server);
    const issuer = siteIssuer(castle(), undefined);
    if (issuer === undefined) throw new Error("the spec has an issuer");
    return { api, issuer, server };
  }

  /** As castle's own ACME controller wrote it until cert-manager came. */
  async function createFormerSecret(api: KubernetesApi): Promise<void> {
    const secret = {
      apiVersion: "v1",
      kind: "Secret",
      metadata: {
        name: "web-tls",
        namespace: NAMESPACE,
        labels: { "app.kubernetes.io/component": "certificate", "app.kubernetes.io/managed-by": "castle" },
        annotations: { "castle.dev/acme-directory": directory, "castle.dev/host": SITE.host },
      },
      type: "kubernetes.io/tls",
      data: {
        "tls.crt": Buffer.from(chain).toString("base64"),
        "tls.key": Buffer.from(key).toString("base64"),
      },
    };
    const path = `/api/v1/namespaces/${NAMESPACE}/secrets`;
    expect((await api.call({ method: "POST", path, body: secret })).status).toBe(201);
  }

  async function request(api: KubernetesApi): Promise<void> {
    await applyObjects(
      api,
      objects().filter(({ kind }) => kind === "Certificate"),
    );
  }

  function castle() {
    const text = `castle: fortress
hypervisor: lab
ingress: { tls: ${JSON.stringify({ acme: directory, ca: authority, ...tlsSettings })} }
gitops: { repository: https://git.lan/tazlab-k8s.git }
sites: [{ name: ${SITE.name}, host: ${SITE.host} }]
`;
    return parseCastle(text);
  }

  function objects() {
    const context = { repository: { url: "https://git.lan/tazlab-k8s.git" } };
    return platformComponents(castle(), new SourceObjects(sources), context).flatMap(({ files }) =>
      Object.values(files).flat(),
    );
  }

  async function valid(api: KubernetesApi) {
    return poll(
      async () => {
        const { sites } = await readCertificates(api, castle(), { now: now() });
        return sites.find(({ state }) => state === "valid");
      },
      { interval: 200, timeout: 60_000, onTimeout: () => new Error("no certificate") },
    );
  }

  async function controller(name: string, { kubeconfig }: ApiServer): Promise<void> {
    const [metrics, health] = await freePorts(2);
    const access = join(folder, `${name}.kubeconfig`);
    await writeFile(access, kubeconfig.reveal(), { mode: 0o600 });
    const config = join(folder, `${name}.yaml`);
    const rendered = objects().find(
      ({ kind, metadata }) => kind === "ConfigMap" && metadata.name === "cert-manager",
    );
    const text = z.object({ "config.yaml": z.string() }).parse(rendered?.["data"])["config.yaml"];
    const settings = {
      apiVersion: "controller.config.cert-manager.io/v1alpha1",
      kind: "ControllerConfiguration",
      ...z.object({ acmeDNS01Config: z.unknown() }).parse(parse(text)),
      acmeHTTP01Config: { solverNameservers: [zone.router] },
      logging: { verbosity: 5 },
      kubeConfig: access,
      clusterResourceNamespace: "cert-manager",
      leaderElectionConfig: { enabled: false },
      metricsListenAddress: `127.0.0.1:${metrics}`,
      healthzListenAddress: `127.0.0.1:${health}`,
    };
    await writeFile(config, stringify(settings));
    const args = ["controller", `--config=${config}`];
    const env = { SSL_CERT_FILE: join(folder, "tls.pem") };
    ends.push(await start(await part("cert-manager"), join(folder, `${name}.log`), args, env));
  }

  let authority = "";
  let sources: Awaited<ReturnType<typeof readPlatformSources>> = {};

  async function pebble(name: string, more: object = {}): Promise<string> {
    const started = await startPebble(folder, name, zone.router, more);
    ends.push(started.close);
    return started.directory;
  }
});

async function secretLabels(api: KubernetesApi): Promise<unknown> {
  const { body } = await api.call({ path: `/api/v1/namespaces/${NAMESPACE}/secrets/web-tls` });
  return z.object({ metadata: z.object({ labels: z.unknown() }) }).parse(body).metadata.labels;
}

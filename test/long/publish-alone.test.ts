import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { CastleCommand } from "../e2e/castle-command.ts";
import { cloneManifests } from "../e2e/person-git.ts";
import { SiteOwner } from "../e2e/site-owner.ts";
import { LanRegistry } from "../fixtures/lan-registry.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { REGISTRY_LOGIN } from "../fixtures/registry.ts";
import { SiteSource } from "../fixtures/site-source.ts";
import { userKustomization } from "../fixtures/user-kustomization.ts";

const NAME = "t-alone";
/** The lab's own machine on its network. */
const REGISTRY = "192.168.1.1:5050";
const HOST = "alone.t-alone.lan";
const IMAGE = `${REGISTRY}/alone/site`;

const createdShape = z.object({ platform: z.object({ ingress: z.string() }) });
const podsShape = z.object({
  items: z.array(z.object({ spec: z.object({ imagePullSecrets: z.array(z.object({ name: z.string() })) }) })),
});

/** A cluster that castle did not create, a private registry, and a folder with nothing but a file of sites. */
describe.skipIf(!canRunLab)("castle publish without a cluster spec, to nodes that have no login", () => {
  let castle: CastleCommand;
  let registry: LanRegistry;
  let site: SiteSource;
  let folder: string;
  let owner: SiteOwner;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    folder = await mkdtemp(join(tmpdir(), "castle-alone-"));
    const mirrors = `{ machine: { registries: { mirrors: { "${REGISTRY}": { endpoints: ["http://${REGISTRY}"] } } } } }`;
    await castle.spec(
      `nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\ngitops: {}\ntalos: { patches: [${mirrors}] }\n`,
    );
    const { platform } = await castle.ask(createdShape, "up", "--install-tools");
    registry = await LanRegistry.open(NAME, REGISTRY);
    site = await SiteSource.create({
      "index.html": "<h1>Alone</h1>\n",
      "about/index.html": "<h1>About</h1>\n",
    });
    const auth = btoa(`${REGISTRY_LOGIN.username}:${REGISTRY_LOGIN.password}`);
    const named = { name: "alone", host: HOST, source: site.folder, image: IMAGE, path: "apps/alone" };
    owner = await SiteOwner.create(castle, folder, { ...named, ...platform }, { [REGISTRY]: { auth } });
    await manifests();
  });
  afterAll(async () => {
    await registry?.close();
    await site?.remove();
    await castle.remove();
    await rm(folder, { recursive: true, force: true });
  });

  /**
   * A site as a user may run it without castle: plain manifests in a folder that a Kustomization of the user's applies.
   */
  async function manifests(): Promise<void> {
    const clone = join(folder, "clone");
    await mkdir(clone);
    const git = await cloneManifests(await castle.lab(), NAME, clone);
    await mkdir(join(clone, "apps/alone"), { recursive: true });
    await writeFile(join(clone, "apps/alone/site.yaml"), MANIFESTS);
    await git("add", "-A");
    await git("commit", "-q", "-m", "A site of somebody's own");
    await git("push", "-q");
    await castle.kubectl("create", "namespace", "alone");
    const { key, cert } = owner;
    await castle.kubectl("-n", "alone", "create", "secret", "tls", "door", `--key=${key}`, `--cert=${cert}`);
    // Flux has the commit before the Kustomization asks for its folder.
    await castle.run("reconcile");
    await castle.kubectl("apply", "-f", await castle.file("kustomization.json", KUSTOMIZATION));
    await castle.kubectl(
      "-n",
      "flux-system",
      "wait",
      "kustomization/alone",
      "--for=condition=Ready",
      "--timeout=120s",
    );
  }

  const publish = () => owner.release("publish");

  it("rolls out a release to every pod with the pull secret, and verifies it", async () => {
    // The lab reaches no public registry, so the site has a lock with castle's own base, which --lock renews.
    await site.write({
      "castle.lock": `layout: 1\nbase: castle.local/nginx-base@sha256:${"1".repeat(64)}\nbuild: none\n`,
    });
    await owner.castle(["publish", "--lock"]);
    await site.commit({});
    await site.git("push", "-q");
    const { digest, pods, public: visited } = await publish();
    expect(pods).toHaveLength(2);
    for (const { imageId, files } of pods) {
      expect(imageId).toContain(digest);
      expect(files).toBeGreaterThan(0);
    }
    expect(visited.url).toBe(`https://${HOST}/`);
    // The image is private, and the pods' spec names the login.
    expect(await registry.status(`/v2/alone/site/manifests/${digest}`)).toBe("401");
    const { items } = podsShape.parse(
      JSON.parse(await castle.kubectl("-n", "alone", "get", "pods", "-l", "app=alone", "-o", "json")),
    );
    expect(items.flatMap(({ spec }) => spec.imagePullSecrets)).toEqual(
      items.map(() => ({ name: "castle-pull-alone" })),
    );
  });

  it("publishes a changed page and rolls it back, from the same folder", async () => {
    const before = await publish();
    await site.commit({ "index.html": "<h1>Still alone</h1>\n" });
    await site.git("push", "-q");
    const changed = await publish();
    expect(changed.digest).not.toBe(before.digest);
    const back = await owner.release("rollback");
    expect(back.digest).toBe(before.digest);
  });
});

const KUSTOMIZATION = userKustomization({
  name: "alone",
  source: "flux-system",
  path: "./apps/alone",
  interval: "10m",
});

const MANIFESTS = `apiVersion: apps/v1
kind: Deployment
metadata: { name: alone, namespace: alone }
spec:
  replicas: 2
  selector: { matchLabels: { app: alone } }
  strategy: { rollingUpdate: { maxSurge: 2, maxUnavailable: 0 } }
  template:
    metadata: { labels: { app: alone } }
    spec:
      containers:
        - name: web
          image: ${IMAGE}:alone-0000000
          ports: [{ name: http, containerPort: 8080 }]
          readinessProbe: { httpGet: { path: /healthz, port: http }, periodSeconds: 1 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
      securityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      volumes: [{ name: tmp, emptyDir: {} }]
---
apiVersion: v1
kind: Service
metadata: { name: alone, namespace: alone }
spec:
  selector: { app: alone }
  ports: [{ name: http, port: 80, targetPort: http }]
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: { name: alone, namespace: alone }
spec:
  entryPoints: [websecure]
  routes:
    - { kind: Rule, match: "Host(\`${HOST}\`)", services: [{ name: alone, port: http }] }
  tls: { secretName: door }
`;

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { execa } from "execa";
import { vi } from "vitest";
import { partsStore } from "../../fixtures/parts.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { manifestsUrl, personGit } from "../person-git.ts";
import { type HandMadeCluster, joinObjects } from "./hand-made-cluster.ts";

const PHOTOS_PORT = 30_080;
/** On the worker. The application appends to it. */
export const PHOTOS_FILE = "/var/photos/server.log";

const metadata = { name: "photos", namespace: "photos" };
const labels = { app: "photos" };
const claim = { accessModes: ["ReadWriteOnce"], storageClassName: "" };

function renderPhotos(): string {
  const container = {
    name: "server",
    image: `docker.io/library/traefik:${partsStore.part("traefik").version.replace(/^v/, "")}`,
    args: ["--ping", "--log.level=INFO", "--log.filePath=/data/server.log"],
    readinessProbe: { httpGet: { path: "/ping", port: 8080 } },
    securityContext: { runAsUser: 0 },
    volumeMounts: [{ name: "data", mountPath: "/data" }],
  };
  const pod = {
    containers: [container],
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: "photos" } }],
  };
  return joinObjects([
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "photos" } },
    {
      apiVersion: "v1",
      kind: "PersistentVolume",
      metadata: { name: "photos" },
      spec: {
        ...claim,
        capacity: { storage: "1Gi" },
        hostPath: { path: dirname(PHOTOS_FILE), type: "DirectoryOrCreate" },
      },
    },
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata,
      spec: { ...claim, resources: { requests: { storage: "1Gi" } } },
    },
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata,
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } },
    },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { type: "NodePort", selector: labels, ports: [{ port: 8080, nodePort: PHOTOS_PORT }] },
    },
  ]);
}

/** Pushes Flux and an application with a volume, starts Flux, and waits until the application serves. */
export async function deployPhotos(castle: CastleCommand, cluster: HandMadeCluster): Promise<void> {
  const lab = await castle.lab();
  const clone = join(cluster.folder, "clone");
  const files = { ...(await cluster.renderFlux()), "clusters/home/photos.yaml": renderPhotos() };
  for (const [path, content] of Object.entries(files)) {
    await mkdir(dirname(join(clone, path)), { recursive: true });
    await writeFile(join(clone, path), content);
  }
  const git = personGit(clone);
  await git("init", "-q", "--initial-branch=main");
  await git("add", "-A");
  await git("commit", "-q", "-m", "Add Flux and the photos");
  await git("push", "-q", manifestsUrl(lab, castle.name), "main");
  const { username, token: password } = lab.descriptor.lan.git ?? {};
  const name = "flux-system";
  const login = {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name, namespace: name },
    stringData: { username, password },
  };
  await writeFile(join(cluster.folder, "login.yaml"), joinObjects([login]));
  const apply = (file: string) =>
    cluster.kubectl("apply", "--server-side", "--field-manager=flux", "-f", file);
  await apply("clone/clusters/home/flux-system/gotk-components.yaml");
  await apply("login.yaml");
  await cluster.kubectl("wait", "crd", "--all", "--for=condition=Established");
  await apply("clone/clusters/home/flux-system/gotk-sync.yaml");
  const readReady = () =>
    cluster.kubectl("-n", "photos", "get", "deployment/photos", "-o=jsonpath={.status.readyReplicas}");
  await vi.waitFor(async () => assert.equal(await readReady(), "1"), EVENTUALLY);
}

/** Ten requests a second, each on a new connection, until its input ends. Then it prints how often each outcome occurred. */
const CLIENT = `
const outcomes = {};
const count = (outcome) => { outcomes[outcome] = (outcomes[outcome] ?? 0) + 1; };
const ask = () => require("http")
  .get(process.argv[1], { agent: false, signal: AbortSignal.timeout(10000) }, (answer) => {
    count(answer.statusCode === 200 ? "served" : answer.statusCode);
    answer.resume();
  })
  .on("error", (error) => count(error.code));
const timer = setInterval(ask, 100);
process.stdin.on("end", () => clearInterval(timer)).resume();
process.on("exit", () => console.log(JSON.stringify(outcomes)));
console.error("started");
`;

/** Starts a visitor of the application in a network namespace. @returns what stops it, with the number of each outcome */
export async function startClient(namespace: string, address: string) {
  const url = `http://${address}:${PHOTOS_PORT}/ping`;
  const client = execa("nsenter", [
    `--net=/run/netns/${namespace}`,
    "--",
    process.execPath,
    "-e",
    CLIENT,
    url,
  ]);
  await once(client.stderr, "data");
  return async (): Promise<Record<string, number>> => {
    client.stdin.end();
    return JSON.parse((await client).stdout);
  };
}

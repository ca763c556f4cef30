import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { NODE_IMAGE } from "../../src/manifests/platform/storage/images.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { ensurePostgresImage, POSTGRES_IMAGE } from "../fixtures/postgres-image.ts";
import { createRehearsalCluster } from "../fixtures/rehearsal-cluster.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { manifestsUrl, personGit } from "./person-git.ts";

const SCHEMA = "create table if not exists customers (email text)";
const UNIQUE = `${SCHEMA}; create unique index if not exists emails on customers (email)`;
const PASSWORD = "correct-horse-battery";

async function write({ folder }: CastleCommand, path: string, text: string): Promise<void> {
  await mkdir(dirname(join(folder, path)), { recursive: true });
  await writeFile(join(folder, path), text);
}

async function edit(castle: CastleCommand, path: string, from: string, to: string): Promise<void> {
  const text = await readFile(join(castle.folder, path), "utf8");
  expect(text).toContain(from);
  await write(castle, path, text.replace(from, to));
}

/** Rehearses the uncommitted edits, and then discards them. The cluster is off, so nothing can come from it. */
async function rehearse(castle: CastleCommand, ...flags: string[]) {
  const { exitCode, stdout, stderr } = await castle.try("diff", "--rehearse", "-o", "json", ...flags);
  await personGit(castle.folder)("stash", "--include-untracked");
  const { rehearsal } = documents.RepositoryDiff.safeParse(JSON.parse(stdout)).data ?? {};
  if (!rehearsal || "skipped" in rehearsal) throw new Error(stdout + stderr);
  expect(stdout + stderr).not.toContain(PASSWORD);
  const { machines } = await (await castle.lab()).control.call("status", {});
  expect(machines.filter(({ state }) => state !== "stopped")).toEqual([]);
  expect(await castle.findLeftovers({ name: `${castle.name}-twin` })).toEqual([]);
  expect(await readdir(castle.home)).not.toContain("twin");
  return { exitCode, ...rehearsal, passed: rehearsal.passed.map(({ object }) => object) };
}

function renderJobSpec(command: readonly string[], image = NODE_IMAGE) {
  return {
    backoffLimit: 0,
    template: { spec: { restartPolicy: "Never", containers: [{ name: "job", image, command }] } },
  };
}

function renderJob(namespace: string, name: string, spec: object, kind = "Job"): string {
  return JSON.stringify({ apiVersion: "batch/v1", kind, metadata: { namespace, name }, spec });
}

/** Fails unless the server responds, or does not, as expected. */
function probe(url: string, responds: boolean): readonly string[] {
  const request = `fetch("${url}", { signal: AbortSignal.timeout(10000) })`;
  return [
    "node",
    "-e",
    `${request}.then(() => true, () => false).then((found) => assert.equal(found, ${responds}))`,
  ];
}

describe.skipIf(!canRunLab)("a rehearsal with a Flux of your own", () => {
  let castle: CastleCommand;
  let s3: S3Server;
  let outside: Readonly<Record<string, string>>;
  const runInShop = (pod: string, ...command: string[]) =>
    castle.kubectl("-n", "shop", "exec", pod, "--", ...command);

  beforeAll(async () => {
    [castle, s3] = await Promise.all([CastleCommand.prepare("t-change"), startS3Server()]);
    Object.assign(castle.env, s3.environment);
    await createRehearsalCluster(castle);
    const { endpoint } = await (await castle.lab()).control.call("relay", {
      endpoint: s3.environment.AWS_ENDPOINT_URL_S3,
    });
    outside = { bucket: endpoint, media: "http://media.media:8080" };
  });
  afterAll(() => s3.stop());
  afterAll(() => castle.remove());

  it("has a migration that passes on an empty database", async () => {
    await runInShop("db-0", "createdb", "empty");
    expect(await runInShop("db-0", "psql", "empty", "-v", "ON_ERROR_STOP=1", "-c", UNIQUE)).toContain(
      "CREATE INDEX",
    );
  });

  it("reaches the bucket and another application from the real cluster", async () => {
    for (const url of Object.values(outside)) {
      await runInShop("deployment/web", ...probe(url, true));
    }
    expect(
      (
        await castle.try(
          "kubectl",
          "--",
          "-n",
          "shop",
          "exec",
          "deployment/web",
          "--",
          ...probe(outside["bucket"] ?? "", false),
        )
      ).stderr,
    ).toContain("AssertionError");
  });

  describe("from the backup", () => {
    beforeAll(async () => {
      // If it ran on the twin, its failure would be reported.
      const spec = { schedule: "* * * * *", jobTemplate: { spec: renderJobSpec(["false"]) } };
      await write(castle, "cron.json", renderJob("shop", "mail", spec, "CronJob"));
      await castle.kubectl("apply", "-f", "cron.json");
      await castle.run("backup");
      await castle.run("stop", "--yes");
    });

    it("catches that migration on the real rows, and does not test an application without data", async () => {
      await edit(castle, "apps/shop/web.yaml", SCHEMA, UNIQUE);
      // Helm is still waiting for this pod when the revert begins.
      await edit(castle, "apps/notes/notes.yaml", "interval: 1h", "interval: 1h\n  timeout: 1h");
      await edit(castle, "charts/notes/Chart.yaml", "1.0.0", "1.1.0");
      await edit(castle, "charts/notes/templates/all.yaml", "listen(8080)", "listen(8081)");
      expect(await rehearse(castle, "--with-namespace", "media")).toMatchObject({
        exitCode: 3,
        change: {
          outcome: "failed",
          failures: [
            { object: "Deployment shop/web", log: expect.stringContaining("(b@example.org) is duplicated") },
          ],
        },
        revert: { failures: [] },
        untested: [{ object: "Deployment media/media" }],
      });
    });

    it("passes a harmless migration and a new chart, on a twin that reaches neither the bucket nor other applications", async () => {
      await edit(castle, "apps/shop/web.yaml", SCHEMA, "alter table customers add if not exists name text");
      await edit(castle, "charts/notes/Chart.yaml", "1.0.0", "1.1.0");
      await write(
        castle,
        "charts/notes/templates/job.yaml",
        renderJob("notes", "inside", renderJobSpec(probe("http://notes:8080", true))),
      );
      for (const [name, url] of Object.entries(outside))
        await write(
          castle,
          `apps/shop/${name}.yaml`,
          renderJob("shop", name, renderJobSpec(probe(url, false))),
        );
      expect(await rehearse(castle)).toMatchObject({
        exitCode: 0,
        namespaces: ["notes", "shop"],
        change: { outcome: "passed", failures: [] },
        revert: { outcome: "passed", failures: [] },
        untested: [],
        passed: expect.arrayContaining([
          "Service shop/web",
          "Service notes/notes",
          "HelmRelease notes/notes",
          "Job notes/inside",
          "Job shop/bucket",
          "Job shop/media",
        ]),
      });
    });
  });
});

/** Converts its data to the format in its settings, and cannot read a newer one. */
const DIARY = `apiVersion: v1
kind: Namespace
metadata: { name: diary }
---
apiVersion: v1
kind: Secret
metadata: { name: settings, namespace: diary }
stringData: { FORMAT: "1", PASSWORD: ${PASSWORD} }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data, namespace: diary }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: diary, namespace: diary }
spec:
  selector: { matchLabels: { app: diary } }
  template:
    metadata: { labels: { app: diary } }
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
      containers:
        - name: diary
          image: ${NODE_IMAGE}
          command: [sh, -c, 'if [ -e /data/$((FORMAT + 1)) ]; then echo too new for $PASSWORD; exit 1; fi; touch /data/$FORMAT; sleep 9999']
          envFrom: [{ secretRef: { name: settings } }]
          volumeMounts: [{ name: data, mountPath: /data }]
`;

describe.skipIf(!canRunLab)("a rehearsal with castle's Flux and a worker", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-revert");
    await castle.spec(
      "gitops: { path: home }\nsites: []\nstorage: { size: 1GiB }\nnodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n",
    );
    await castle.run("up", "--install-tools");
    const git = personGit(castle.folder);
    await git("init", "-q");
    await write(castle, ".git/info/exclude", "/*\n!/home\n");
    await git("remote", "add", "-f", "origin", manifestsUrl(await castle.lab(), castle.name));
    await git("checkout", "-q", "main");
    await write(castle, "home/apps/diary/all.yaml", DIARY);
    await git("add", "home");
    await git("commit", "-qm", "Add the diary");
    await git("push", "-q");
    const list = ["kubectl", "--", "-n", "diary", "exec", "deployment/diary", "--", "ls", "/data/1"];
    await vi.waitUntil(async () => (await castle.try(...list)).exitCode === 0, EVENTUALLY);
    await castle.run("backup");
    await castle.run("lab", "load", await ensurePostgresImage());
    await castle.run("stop", "--yes");
  });
  afterAll(() => castle.remove());

  it("runs a new application with a new image, and reports a setting that cannot be reverted", async () => {
    await edit(castle, "home/apps/diary/all.yaml", 'FORMAT: "1"', 'FORMAT: "2"');
    await write(
      castle,
      "home/apps/export/job.yaml",
      renderJob("diary", "export", renderJobSpec(["psql", "--version"], POSTGRES_IMAGE)),
    );
    expect(await rehearse(castle)).toMatchObject({
      exitCode: 0,
      change: { outcome: "passed", failures: [] },
      untested: [],
      passed: expect.arrayContaining(["Deployment diary/diary", "Job diary/export"]),
      revert: { outcome: "failed", failures: [{ object: "Deployment diary/diary", log: "too new for ***" }] },
    });
  });
});

import { once } from "node:events";
import { createServer } from "node:http";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { RESTIC_IMAGE } from "../../src/manifests/platform/storage/images.ts";
import { type Ntfy, startNtfy } from "../fixtures/ntfy.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { buildOwnMonitoring } from "./alerts/own-monitoring.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { testTeardown } from "./test-teardown.ts";
import { createClaim } from "./volumes/small-volume.ts";
import { freePort } from "../fixtures/free-ports.ts";

/** A part of every URL that must stay secret. */
const TOKEN = "s3cr3t4l3rts";
const NEVER = "0 0 29 2 *";
const CLUSTER = `storage: { size: 1GiB }
nodes: { controlPlanes: { count: 1, workloads: true }, workers: { count: 0 } }
gitops: {}
sites: []
ingress: {}
`;
const MONITORING = `monitoring:
  prometheus: true
  heartbeat: \${HEARTBEAT_URL}
  receivers: { ntfy: { url: "\${NTFY_URL}", token: "\${NTFY_TOKEN}" } }
`;
const SLOW = { ...EVENTUALLY, timeout: 480_000 };

describe.skipIf(!canRunLab)("the alerts of a cluster", () => {
  let castle: CastleCommand;
  let s3: S3Server;
  let ntfy: Ntfy;
  const calls: string[] = [];
  let pingStatus = 200;
  const monitor = createServer(({ url = "" }, response) => {
    calls.push(url);
    response.writeHead(url.startsWith("/backup") ? pingStatus : 200).end(url);
  });
  const countPings = () => calls.filter((url) => url === `/backup/${TOKEN}`).length;
  const titles = async () => (await ntfy.read(TOKEN)).map(({ title }) => title);
  const readAlert = async (name: string) =>
    (await ntfy.read(TOKEN)).find(({ title }) => title === `t-alerts: ${name}`)?.message;
  const readFailure = () => readAlert("BackupFailed");
  const storage = (...args: string[]) => castle.kubectl("-n", "castle-storage", ...args);
  const relay = async (endpoint: string) =>
    (await (await castle.lab()).control.call("relay", { endpoint })).endpoint;
  const configure = (schedule: string, more: string, monitoring = MONITORING) =>
    castle.spec(
      `${CLUSTER}backup: { to: "s3://backups/alerts", schedule: "${schedule}"${more} }\n${monitoring}`,
    );
  const PING = `, ping: "\${BACKUP_PING}"`;

  /** Runs `castle up` with these values, which later commands read from the store. */
  async function up(values: Record<string, string> = {}) {
    Object.assign(castle.env, values);
    const output = await castle.run("up", "--yes");
    for (const name of Object.keys(values)) delete castle.env[name];
    return output;
  }

  async function testAlerts() {
    const { exitCode, stdout } = await castle.try("alerts", "test", "-o", "json");
    const { results } = documents.AlertTest.parse(JSON.parse(stdout));
    return {
      exitCode,
      ...Object.fromEntries(results.map(({ name, state, message }) => [name, `${state}: ${message}`])),
    };
  }

  async function runJob(name: string) {
    await storage("create", "job", name, "--from=cronjob/backup");
    await storage("wait", `job/${name}`, "--for=condition=Complete", "--timeout=300s");
    return storage("logs", `job/${name}`);
  }

  beforeAll(async () => {
    [castle, s3, ntfy] = await Promise.all([CastleCommand.prepare("t-alerts"), startS3Server(), startNtfy()]);
    Object.assign(castle.env, s3.environment);
  });
  afterAll(async () => {
    monitor.close().closeAllConnections();
    await Promise.all([castle.remove(), s3.stop(), ntfy.stop()]);
  });

  stopAfterFailure();

  it("warn that nobody hears of the schedule", async () => {
    await configure(NEVER, "", "monitoring: { prometheus: true }\n");
    const { warnings } = await castle.ask(documents.CastleRaised, "up", "--install-tools");
    expect(JSON.stringify(warnings)).toContain("nobody is notified");
  });

  it("pass their test without reporting a backup", async () => {
    const port = await freePort();
    await once(monitor.listen(port, "127.0.0.1"), "listening");
    const outside = await relay(`http://127.0.0.1:${port}`);
    await configure(NEVER, PING);
    await up({
      BACKUP_PING: `${outside}/backup/${TOKEN}`,
      HEARTBEAT_URL: `${outside}/heartbeat/${TOKEN}`,
      NTFY_URL: `${await relay(ntfy.url)}/${TOKEN}`,
      NTFY_TOKEN: ntfy.token,
    });
    expect(await testAlerts()).toEqual({
      exitCode: 0,
      prometheus: expect.stringMatching(/^ready/),
      ntfy: "accepted: accepted the notification",
      heartbeat: "accepted: accepted the notification",
      ping: expect.stringMatching(/^ready: the server is reachable from the cluster/),
    });
    expect(JSON.stringify(await ntfy.read(TOKEN))).toContain(
      "This is a test of the alerts of cluster t-alerts",
    );
    expect(new Set(calls)).toEqual(new Set([`/heartbeat/${TOKEN}`]));
  });

  it("are not removed by an outdated checkout", async () => {
    await configure(NEVER, PING, "");
    expect((await castle.try("plan")).stdout).toContain("monitoring.receivers.ntfy would stop");
    for (const words of [["up"], ["rebuild", "--yes"]])
      expect(await castle.try(...words)).toMatchObject({
        exitCode: 2,
        stderr: expect.stringContaining(
          "stop the alerts of monitoring.receivers.ntfy and monitoring.heartbeat",
        ),
      });
    // Without monitoring, the node would have restarted with another configuration.
    await configure(NEVER, PING);
    await castle.run("plan");
    const labels = "talos: { patches: [{ machine: { nodeLabels: { rack: old } } }] }";
    await configure(NEVER, "", `${MONITORING}${labels}\n`);
    expect((await castle.try("up")).stderr).toContain("This would stop the alerts of backup.ping");
    await configure(NEVER, PING);
    await castle.run("plan");
  });

  it("name the volume and the next command when a scheduled backup fails", async () => {
    await createClaim(castle);
    const annotations = {
      "castle.dev/backup-before": "test -e /data/fixed || { echo the library is locked >&2; exit 1; }",
    };
    const spec = {
      terminationGracePeriodSeconds: 0,
      containers: [
        {
          name: "app",
          image: RESTIC_IMAGE,
          command: ["sleep", "86400"],
          volumeMounts: [{ name: "data", mountPath: "/data" }],
        },
      ],
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
    };
    const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: "app", annotations }, spec };
    await castle.kubectl("-n", "notes", "create", "-f", await castle.file("pod.json", pod));
    await castle.kubectl("-n", "notes", "wait", "pod/app", "--for=condition=Ready", "--timeout=180s");
    await configure("* * * * *", PING);
    await up();
    await expect.poll(readFailure, SLOW).toBeDefined();
    const message = (await readFailure()) ?? "";
    console.log(message);
    expect(message).toMatch(
      /^The last scheduled backup failed: \S+ lacks notes\/data on t-alerts-cp-1: .*the library is locked/,
    );
    expect(countPings()).toBe(0);
    // The schedule keeps failing meanwhile.
    const [, command = ""] = /\nTo read its log, run: castle (.+)$/.exec(message) ?? [];
    expect(await castle.run(...command.split(" "))).toContain("lacks notes/data");
  });

  it("ping after a complete backup, and resolve", async () => {
    await castle.kubectl("-n", "notes", "exec", "app", "--", "touch", "/data/fixed");
    await expect.poll(countPings, SLOW).toBeGreaterThan(0);
    await configure(NEVER, PING);
    await up();
    await expect.poll(() => storage("get", "cronjob/backup", "-o=jsonpath={.status.active}"), SLOW).toBe("");
    await expect.poll(titles, SLOW).toContain("t-alerts: BackupFailed resolved");
  });

  it("name a new claim that is not protected, also without a ping", async () => {
    const size = { storage: "1Gi" };
    const common = { storageClassName: "", accessModes: ["ReadWriteOnce"] };
    const items = Object.entries({
      PersistentVolume: { ...common, capacity: size, hostPath: { path: "/var/photos" } },
      PersistentVolumeClaim: { ...common, volumeName: "photos", resources: { requests: size } },
    }).map(([kind, spec]) => ({ apiVersion: "v1", kind, metadata: { name: "photos" }, spec }));
    const file = await castle.file("photos.json", { apiVersion: "v1", kind: "List", items });
    await castle.kubectl("-n", "notes", "create", "-f", file);
    await castle.kubectl("-n", "notes", "wait", "pvc/photos", "--for=jsonpath={.status.phase}=Bound");
    await configure(NEVER, ", volumes: { include: [notes/data] }");
    await up();
    await runJob("unprotected");
    await expect
      .poll(() => readAlert("BackupLacksClaims"), SLOW)
      .toMatch(/neither includes nor excludes notes\/photos\n.*castle up/);
    await configure(NEVER, `${PING}, volumes: { exclude: [notes/photos] }`);
    await up();
    await runJob("excluded");
    await expect.poll(titles, SLOW).toContain("t-alerts: BackupLacksClaims resolved");
  });

  it("keep a backup whose ping fails, and report the ping and a wrong token", async () => {
    pingStatus = 404;
    expect(await runJob("refused")).toContain(
      "warning: The backup is stored, but backup.ping failed: HTTP 404",
    );
    await up({ NTFY_TOKEN: `tk_${"0".repeat(29)}` });
    expect(await testAlerts()).toMatchObject({
      exitCode: 3,
      ntfy: "failed: did not accept the notification: HTTP 401",
      heartbeat: expect.stringMatching(/^accepted/),
      ping: expect.stringMatching(/^failed: .*the ping after the last backup failed: HTTP 404/),
    });
  });

  it("keep their tokens in Secrets", async () => {
    await castle.kubectl("get", "configmaps,pods,cronjobs,deployments,events", "-A", "-o=json");
    await castle.kubectl("-n", "monitoring", "logs", "deployment/alertmanager");
    await castle.run("validate");
    await castle.try("plan", "-o", "json");
    for (const secret of [TOKEN, ntfy.token])
      expect(castle.outputs.filter((output) => output.includes(secret))).toEqual([]);
  });

  it("go through the user's own Prometheus and Alertmanager", async () => {
    const image = (name: string) =>
      castle.kubectl("-n", "monitoring", "get", `deployment/${name}`, "-o=jsonpath={..image}");
    const images = { prometheus: await image("prometheus"), alertmanager: await image("alertmanager") };
    await configure(NEVER, ", metrics: true", "monitoring: { prometheus: true }\n");
    expect(await up()).toContain("castle alerts rules");
    const rules = await castle.run("alerts", "rules");
    const items = buildOwnMonitoring(images, rules, `${await relay(ntfy.url)}/open-own`);
    await castle.kubectl(
      "create",
      "-f",
      await castle.file("own.json", { apiVersion: "v1", kind: "List", items }),
    );
    await castle.kubectl("-n", "observe", "wait", "pods", "--all", "--for=condition=Ready", "--timeout=180s");
    expect(await testAlerts()).toEqual({
      exitCode: 0,
      "your prometheus": "ready: observe/prometheus is ready to send alerts",
      "phone (webhook)": "accepted: accepted the notification",
    });
    expect(JSON.stringify(await ntfy.read("open-own"))).toContain("This is a test");
  });

  testTeardown(() => castle);
});

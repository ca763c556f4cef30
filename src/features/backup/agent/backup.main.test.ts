import { writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { serveOnLoopback } from "../../../../test/fixtures/loopback-server.ts";
import { refusal, StubApi, type StubResponse } from "../../../../test/fixtures/stub-api.ts";
import type { ScheduleSettings } from "../../../formats/backup/schedule.ts";
import { readSettings, takeScheduledBackup } from "../../../cluster/backup/schedule/scheduled-backup.ts";
import { JOB_RECEIVERS } from "../../../spec/receivers.ts";
import { openClusterApi } from "./cluster-api.ts";

vi.mock("node:fs/promises", async (original) => {
  const files = await original<typeof import("node:fs/promises")>();
  const write: typeof writeFile = async (path, ...rest) =>
    path === "/dev/termination-log" ? undefined : files.writeFile(path, ...rest);
  return { ...files, writeFile: vi.fn<typeof writeFile>(write) };
});
vi.mock("../../../cluster/backup/schedule/scheduled-backup.ts");
vi.mock("./cluster-api.ts");

const SECRET_KEY = "hunter2hunter2";
const COMPLETE = { name: "home-1", fileKey: undefined, bytes: 1, removed: [], expired: [], losses: [] };
const NO_VOLUMES = { held: [], missing: [], foreign: [], disks: [] };

interface Attempt {
  readonly receivers?: readonly (typeof JOB_RECEIVERS)[number][];
  /** Pods of the Job that have failed before. */
  readonly failed?: number;
  readonly hoursRunning?: number;
  readonly job?: StubResponse;
  readonly pods?: readonly object[];
  readonly hasApi?: boolean;
  readonly argument?: string;
  readonly status?: number;
  /** @param stop sends SIGTERM to the program */
  readonly backUp?: (stop: () => void) => Promise<object>;
}

afterEach(() => {
  process.exitCode = 0;
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Runs the program as one pod of a Job. By default, it is the last attempt, and fails. */
async function runPod({ receivers = ["ntfy"], failed = 1, hoursRunning = 0, ...attempt }: Attempt = {}) {
  const messages: { path: string; title: unknown; login: unknown; body: string }[] = [];
  const { url } = await serveOnLoopback((request, response) => {
    const { url: path = "", headers } = request;
    void text(request).then((body) => {
      messages.push({ path, title: headers["title"], login: headers.authorization, body });
      return response.writeHead(attempt.status ?? 200).end();
    });
  });
  const settings: ScheduleSettings = {
    manifest: { castle: "home", cluster: "id", authority: "", talos: "" },
    place: "s3://backups",
    s3: { endpoint: "", region: "", accessKey: "", secretKey: SECRET_KEY },
    retention: {},
    recipient: "",
    hypervisor: "",
    controlPlanes: [],
    storageNodes: [],
    machineIds: [],
    receivers: receivers.map((name) => ({ name, url: `${url}/${name}`, token: "tk_token" })),
  };
  const status = { failed, startTime: new Date(Date.now() - hoursRunning * 3_600_000).toISOString() };
  const job = { metadata: {}, spec: { backoffLimit: 1, activeDeadlineSeconds: 86_400 }, status };
  const server = await StubApi.open((_method, path) =>
    path.includes("/jobs/backup-7")
      ? (attempt.job ?? { body: job })
      : { body: { items: attempt.pods ?? [] } },
  );
  onTestFinished(() => server.close());
  const once = vi.spyOn(process, "once").mockReturnValue(process);
  const stop = () => once.mock.calls.find(([event]) => event === "SIGTERM")?.[1]();
  const log = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  vi.spyOn(process, "argv", "get").mockReturnValue([attempt.argument ?? ""]);
  vi.stubEnv("JOB_NAME", "backup-7");
  vi.mocked(readSettings).mockResolvedValue(settings);
  vi.mocked(openClusterApi).mockImplementation(() =>
    attempt.hasApi === false ? Promise.reject(new Error("no token")) : Promise.resolve(server.api),
  );
  vi.mocked(takeScheduledBackup).mockImplementation(async () => {
    if (attempt.backUp === undefined) throw new Error("the <disk> is full");
    return { ...COMPLETE, volumes: undefined, ...(await attempt.backUp(stop)) };
  });
  vi.resetModules();
  await import("./backup.main.ts");
  const termination = vi.mocked(writeFile).mock.lastCall?.[1];
  return { messages, termination, log: log.mock.calls.join(""), bodies: messages.map(({ body }) => body) };
}

const stopped = (stop: () => void) => {
  stop();
  return Promise.reject(new Error("aborted"));
};

it("tells each service the cause in its own format", async () => {
  const { messages } = await runPod({ receivers: JOB_RECEIVERS });
  const [discord, ntfy, slack, webhook] = messages.toSorted((one, other) =>
    one.path.localeCompare(other.path),
  );
  const title = "home: BackupFailed";
  const summary = "The last scheduled backup failed: Error: the <disk> is full";
  const description = "To read its log, run: castle kubectl -- -n castle-storage logs job/backup-7";
  expect(ntfy).toMatchObject({ title, login: "Bearer tk_token", body: `${summary}\n${description}` });
  expect(JSON.parse(discord?.body ?? "")).toEqual({ embeds: [{ title, description: ntfy?.body }] });
  expect(JSON.parse(slack?.body ?? "").attachments[0].text).toContain("the &lt;disk&gt; is full");
  expect(JSON.parse(webhook?.body ?? "")).toMatchObject({
    version: "4",
    alerts: [{ labels: { alertname: "BackupFailed" }, annotations: { summary, description } }],
  });
  expect(process.exitCode).toBe(1);
});

it.each<[string, Attempt]>([
  ["a complete backup", { backUp: async () => ({}) }],
  ["a failure that the Job retries", { failed: 0 }],
  ["a drained pod that the Job replaces", { failed: 0, backUp: stopped }],
  ["a Job that somebody has deleted", { job: refusal(404, "not found"), backUp: stopped }],
])("sends nothing for %s", async (_, attempt) => {
  expect((await runPod(attempt)).messages).toEqual([]);
});

const missing = [{ node: "a", claim: "shop/db", reason: "the dump failed" }];
const terminated = { exitCode: 137, reason: "OOMKilled" };
const KILLED = { metadata: {}, status: { containerStatuses: [{ name: "backup", state: { terminated } }] } };

it.each<[string, Attempt]>([
  ["no token", { failed: 0, hasApi: false }],
  ["is full", { failed: 0, job: refusal(403, "denied") }],
  ["before its deadline", { failed: 0, hoursRunning: 24, backUp: stopped }],
  ["its pod was stopped", { backUp: stopped }],
  ["killed (OOMKilled, exit code 137)", { pods: [KILLED], backUp: async () => ({}) }],
  ["lacks shop/db on a: the dump failed", { backUp: async () => ({ volumes: { ...NO_VOLUMES, missing } }) }],
  [
    "neither includes nor excludes media/films",
    { failed: 0, backUp: async () => ({ volumes: { ...NO_VOLUMES, foreign: [{ claim: "media/films" }] } }) },
  ],
  ["the data of shop/db is gone", { failed: 0, backUp: async () => ({ losses: [{ claim: "shop/db" }] }) }],
])("sends one message that says: %s", async (cause, attempt) => {
  expect((await runPod(attempt)).bodies).toEqual([expect.stringContaining(cause)]);
});

it("keeps secrets out of a message, and shortens it", async () => {
  const error = new Error(`${SECRET_KEY} postgres://app:letmein@db/shop ${"é".repeat(5_000)}`);
  const [body = ""] = (await runPod({ backUp: () => Promise.reject(error) })).bodies;
  expect(body).toContain("[secret] postgres://app:[secret]@db/shop");
  expect(Buffer.byteLength(body)).toBeLessThan(4_096);
});

it("logs a receiver that refuses the message, without its URL", async () => {
  const { log } = await runPod({ status: 403 });
  expect(log).toContain("monitoring.receivers.ntfy was not notified: HTTP 403");
  expect(log).not.toContain("127.0.0.1");
});

it("only tests the receivers for castle alerts test", async () => {
  vi.mocked(takeScheduledBackup).mockClear();
  const { bodies, termination } = await runPod({ argument: "test-receivers", status: 404 });
  expect(bodies).toEqual([expect.stringContaining("This is a test of the alerts of cluster home")]);
  expect(termination).toBe('[{"name":"ntfy","result":{"state":"failed","reason":"HTTP 404"}}]');
  expect(takeScheduledBackup).not.toHaveBeenCalled();
});

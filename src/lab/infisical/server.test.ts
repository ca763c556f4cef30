/* Replays the answers of Infisical's backend of 24 July 2024. Where later source gives another status, that one counts. */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { type InfisicalServer, serveInfisical } from "./server.ts";
import { writeInfisicalSettings } from "../../../test/fixtures/infisical-settings.ts";
import type { InfisicalSettings } from "./settings.ts";

const recordShape = z.object({
  name: z.string(),
  needsSetup: z.boolean().default(false),
  request: z.object({ method: z.string(), path: z.string(), body: z.unknown().optional() }),
  answer: z.object({ status: z.number(), body: z.record(z.string(), z.unknown()) }),
  laterSource: z.union([z.enum(["same", "unknown"]), z.object({ status: z.number() })]),
});
type Recorded = z.infer<typeof recordShape>;

const recording = await readFile(
  new URL("../../../test/fixtures/infisical-answers.jsonl", import.meta.url),
  "utf8",
);
let [folder, token] = ["", ""];
let server: InfisicalServer;
let records: Recorded[];
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-infisical-"));
  server = await serveInfisical({ folder, port: 0 });
  records = recording
    .replaceAll("$PROJECT", server.project)
    .replaceAll("$CLIENT_ID", server.clientId)
    .replaceAll("$CLIENT_SECRET", server.clientSecret)
    .replaceAll(/\$X_TIMES_(\d+)/g, (_, count) => "x".repeat(Number(count)))
    .trim()
    .split("\n")
    .map((line) => recordShape.parse(JSON.parse(line)));
});
afterEach(async () => {
  await server.close();
  await rm(folder, { recursive: true });
});

async function send({ method, path, body }: Recorded["request"]) {
  const response = await fetch(server.url + path, {
    method,
    headers: { authorization: `Bearer ${token}` },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  });
  const answer = JSON.parse(await response.text());
  token = answer.accessToken ?? token;
  return { status: response.status, body: answer };
}

const find = (name: string) => recordShape.parse(records.find((one) => one.name === name));
const getStatus = ({ answer, laterSource }: Recorded) =>
  typeof laterSource === "string" ? answer.status : laterSource.status;

const ANY_TEXT = expect.any(String);

/** Generated values match any text, and the secrets of a list have no order. */
function toPattern(body: unknown): unknown {
  return JSON.parse(JSON.stringify(body), (key, value) => {
    if (value === "$ID" || value === "$TOKEN") return ANY_TEXT;
    if (key !== "secrets") return value;
    return expect.arrayContaining(
      value.map((secret: Record<string, unknown>) => expect.objectContaining(secret)),
    );
  });
}

it("gives the recorded answers, in order", async () => {
  const replayed = records.filter(({ needsSetup }) => !needsSetup);
  expect(replayed).toHaveLength(19);
  for (const record of replayed) {
    const { status, body } = await send(record.request);
    expect.soft(status, record.name).toBe(getStatus(record));
    expect
      .soft({ body }, record.name)
      .toMatchObject(status === 200 ? { body: toPattern(record.answer.body) } : {});
  }
});

const VIEWER: InfisicalSettings["permissions"] = [
  { subject: "secrets", action: ["read"], secretPath: "/**" },
];

it.each<[string, Partial<InfisicalSettings>]>([
  ["create with the Viewer role", { permissions: VIEWER }],
  ["list with the No Access role", { permissions: [] }],
  ["list by an identity outside the project", { permissions: [] }],
  ["write with an expired token", {}],
  ["write while the database refuses", { writes: "fail" }],
  ["rate limit", { secretRequestsPerMinute: 0 }],
])("gives the recorded status for: %s", async (name, settings) => {
  for (const step of ["login", "create the folder"]) await send(find(step).request);
  await writeInfisicalSettings(server, settings);
  if (name.includes("expired")) vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 31 * 86_400_000 });
  onTestFinished(() => void vi.useRealTimers());
  const { request } = find(name);
  const complete =
    request.method === "GET"
      ? find("list without expanding").request
      : { ...request, body: find("create a secret").request.body };
  expect((await send(complete)).status).toBe(getStatus(find(name)));
});

it("limits only the requests for secrets, if it is set up like the cloud", async () => {
  await writeInfisicalSettings(server, { secretRequestsPerMinute: 1 });
  const statuses = [];
  for (const step of ["login", "create the folder", "create a secret", "list without expanding"])
    statuses.push((await send(find(step).request)).status);
  expect(statuses).toEqual([200, 200, 200, 429]);
});

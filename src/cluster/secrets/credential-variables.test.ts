import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { castle } from "../../../test/fixtures/cli-context.ts";
import { serveInfisical } from "../../lab/infisical/server.ts";
import { CLIENT_ID, CLIENT_SECRET } from "./secret-store.ts";

/** As `export NAME=$(cat FILE)` reads a file from Notepad. */
const fromNotepad = (value: string) => `\uFEFF${value}\r`;

async function createFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "castle-variables-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

test("Infisical accepts a login with a byte order mark and a carriage return", async () => {
  const cwd = await createFolder();
  const server = await serveInfisical({ folder: join(cwd, "server"), port: 0 });
  onTestFinished(() => server.close());
  const secrets = `{ infisical: { project: ${server.project}, environment: prod, url: "${server.url}" } }`;
  await writeFile(join(cwd, "castle.yaml"), `castle: home\nhypervisor: lab\nsecrets: ${secrets}\n`);
  const env = {
    HOME: cwd,
    [CLIENT_ID]: fromNotepad(server.clientId),
    [CLIENT_SECRET]: fromNotepad(server.clientSecret),
  };
  expect(await castle({ cwd, env }, "secrets", "list")).toMatchObject({ exit: 0, stderr: "" });
});

test("S3 gets a key without them", async () => {
  const cwd = await createFolder();
  const logins: unknown[] = [];
  const server = createServer(({ headers }, response) => {
    logins.push(headers.authorization);
    response.writeHead(403).end();
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const env = {
    HOME: cwd,
    AWS_ENDPOINT_URL: `http://127.0.0.1:${z.object({ port: z.number() }).parse(server.address()).port}`,
    AWS_ACCESS_KEY_ID: fromNotepad("reader"),
    AWS_SECRET_ACCESS_KEY: fromNotepad("secret"),
  };
  await writeFile(join(cwd, "castle.yaml"), "castle: home\nhypervisor: lab\n");
  await castle({ cwd, env }, "backup", "list", "--from", "s3://backups/home");
  expect(logins[0]).toContain("Credential=reader/");
});

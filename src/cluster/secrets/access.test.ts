import { copyFile, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { Secret } from "../../support/secret.ts";
import { prepareAccessFile } from "./access.ts";
import { openSecretStore } from "./secret-store.ts";
import { loadCastle } from "../config/spec-file.ts";

let cwd = "";
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-access-"));
});
afterEach(() => rm(cwd, { recursive: true }));

test("a Proxmox cluster's kubeconfig needs spec and store, and no login to the hypervisor", async () => {
  const terminal = fakeTerminal({ cwd });
  await copyFile(new URL("../../../examples/rack/castle.yaml", import.meta.url), join(cwd, "castle.yaml"));
  const context = await loadCastle(terminal.context, "castle.yaml");
  const stored = "clusters: [{name: fortress, cluster: {server: https://nowhere}}]\n";
  await openSecretStore(context).put({ kubeconfig: new Secret(stored) });
  const { path, content } = await prepareAccessFile(context, "kubeconfig");
  expect(content.reveal()).toMatch(/server: https:\/\/192\.168\.1\.21\d:6443/);
  expect(await readFile(path, "utf8")).toBe(content.reveal());
});

import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { execa } from "execa";
import { expect, onTestFinished, test } from "vitest";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";

test("castle kubectl passes flags that castle also has, and returns the exit code", async () => {
  const cwd = await mkdtemp(join(tmpdir(), "castle-tools-"));
  const server = await StubApi.open(() => ({ body: {} }));
  onTestFinished(() => (server.close(), rm(cwd, { recursive: true })));
  await writeFile(join(cwd, "rack.yaml"), PROXMOX_SPEC);
  await writeFile(join(cwd, "app.yaml"), "kind: Pod\n---\nkind: Service\n");
  const context = await loadCastle(fakeTerminal({ cwd }).context, "rack.yaml");
  await openSecretStore(context).put({ kubeconfig: server.kubeconfig });
  const { version } = context.castle.kubernetes;
  const script = `#!/bin/sh\n[ "$1" = version ] && echo '${version}' && exit\necho "$@"\nexit 7\n`;
  await writeFile(join(cwd, "kubectl"), script, { mode: 0o700 });

  const env = { ...context.env, CASTLE_FILE: "rack.yaml", PATH: `${cwd}${delimiter}${process.env["PATH"]}` };
  const args = ["apply", "-f", "app.yaml", "-A", "-o", "json"];
  const result = await execa(context.executable, ["kubectl", ...args], {
    cwd,
    env,
    extendEnv: false,
    reject: false,
  });
  expect(result).toMatchObject({ stdout: args.join(" "), exitCode: 7 });
});

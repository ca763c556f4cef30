import { chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { readCredentials } from "./credentials.ts";
import { buildKubeconfig } from "./kubeconfig.ts";
import { flattenKubeconfig } from "./flatten-kubeconfig.ts";

let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-kubeconfig-"));
});
afterEach(() => rm(folder, { recursive: true, force: true }));

/** What a kubeconfig in the folder comes to. */
async function credentials(user: object, cluster: object = {}) {
  const kubeconfig = buildKubeconfig({
    cluster: { server: "https://api.lan:6443", ...cluster },
    user: { ...user },
  });
  const { signal } = new AbortController();
  return readCredentials(await flattenKubeconfig(kubeconfig, { folder, signal }));
}

async function plugin(script: string): Promise<void> {
  await writeFile(join(folder, "plugin"), `#!/bin/sh\n${script}\n`);
  await chmod(join(folder, "plugin"), 0o755);
}

describe("a user's own kubeconfig", () => {
  it("can refer to files by relative or absolute path", async () => {
    for (const name of ["ca.pem", "me.pem", "me.key"]) await writeFile(join(folder, name), name);
    await writeFile(join(folder, "token"), "secret\n");
    const found = await credentials(
      { "client-certificate": "me.pem", "client-key": join(folder, "me.key"), tokenFile: "token" },
      { "certificate-authority": "./ca.pem" },
    );
    expect(found.token).toBe("secret");
    const texts = Object.entries(found.tls).map(([name, value]) => [name, value.toString()]);
    expect(Object.fromEntries(texts)).toEqual({ ca: "ca.pem", cert: "me.pem", key: "me.key" });
    await expect(credentials({ tokenFile: "gone" })).rejects.toMatchObject({
      code: "kubernetes/kubeconfig",
      message: expect.stringContaining("gone"),
    });
  });

  it.each(["v1", "v1beta1"])("can get its credentials from an exec plugin (%s)", async (version) => {
    const apiVersion = `client.authentication.k8s.io/${version}`;
    await plugin(
      `echo "$KUBERNETES_EXEC_INFO" > "${folder}/asked"
printf '{"apiVersion":"${apiVersion}","kind":"ExecCredential","status":{"token":"%s-%s","clientCertificateData":"PEM","clientKeyData":"KEY"}}' "$WHO" "$1"`,
    );
    const exec = { apiVersion, command: "./plugin", args: ["a"], env: [{ name: "WHO", value: "me" }] };
    const { token, tls } = await credentials({ exec });
    expect({ token, cert: tls.cert?.toString(), key: tls.key?.toString() }).toEqual({
      token: "me-a",
      cert: "PEM",
      key: "KEY",
    });
  });

  it("fails with the install hint if its plugin is missing, and rejects invalid plugin output", async () => {
    const exec = { apiVersion: "client.authentication.k8s.io/v1", command: "castle-no-plugin" };
    await expect(credentials({ exec: { ...exec, installHint: "apt install it" } })).rejects.toMatchObject({
      code: "kubernetes/kubeconfig",
      message: expect.stringContaining("castle-no-plugin"),
      hint: "apt install it",
    });
    await plugin("echo '{}'");
    await expect(credentials({ exec: { ...exec, command: "./plugin" } })).rejects.toThrow(
      /not an ExecCredential/,
    );
  });

  it("reports the error output of a failed plugin, but not its arguments", async () => {
    await plugin("echo no such client >&2; exit 3");
    const apiVersion = "client.authentication.k8s.io/v1";
    const exec = { apiVersion, command: "./plugin", args: ["--oidc-client-secret=hush"] };
    const error: unknown = await credentials({ exec }).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({
      message: expect.stringMatching(/\.\/plugin .*exit code 3: no such client/),
    });
    expect(inspect(error, { depth: Infinity })).not.toContain("hush");
  });

  it.each([
    [{ "auth-provider": { name: "oidc" } }, {}, "user has unsupported fields: auth-provider"],
    [{ username: "", as: "root" }, {}, ": as"],
    [{}, { "insecure-skip-tls-verify": true }, "cluster has .*: insecure-skip-tls-verify"],
  ])("is rejected with the name of an unsupported field: %j %j", async (user, cluster, message) => {
    await expect(credentials(user, cluster)).rejects.toThrow(new RegExp(message));
  });
});

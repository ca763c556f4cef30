import { execa } from "execa";
import { copyFile, readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { findKeys } from "../../../src/clients/secrets/own-keys.ts";
import { bootsOf, nodesOf } from "../../e2e/cluster.ts";
import { testNoLeaks } from "../../e2e/test-teardown.ts";
import { startS3Server, type S3Server } from "../../fixtures/s3-server.ts";
import { canRunLab, part } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { home, openBlog } from "./cluster.ts";

const BACKUP = { to: "s3://backups/home", schedule: "0 3 29 2 *" };

describe.skipIf(!canRunLab)("each rotation, once", () => {
  const castle = useCluster(home);
  let s3: S3Server;
  let firstKey: Awaited<ReturnType<S3Server["addKey"]>>;

  const readBoots = async () => bootsOf(castle, await nodesOf(castle));
  const rotate = async (credential: string) =>
    expect(await castle.ask(documents.CredentialRotated, "rotate", credential, "--yes")).toMatchObject({
      done: true,
    });
  const kubectl = (...args: string[]) => castle.kubectl("-n", "castle-storage", ...args);
  const expectScheduledBackup = async (job: string) => {
    await kubectl("create", "job", job, "--from=cronjob/backup");
    await kubectl("wait", `job/${job}`, "--for=condition=Complete", "--timeout=240s");
    await kubectl("delete", "job", job);
  };

  beforeAll(async () => {
    s3 = await startS3Server();
    firstKey = await s3.addKey("first");
    Object.assign(castle.env, s3.environment, firstKey.login);
    await castle.editSpec(["backup"], BACKUP);
    await castle.run("up", "--yes");
    await expectScheduledBackup("before");
    return async () => {
      await castle.editSpec(["backup"], undefined);
      try {
        await castle.run("up", "--yes");
        // The cluster's last backup is in the bucket, which the later scenarios do not have.
        await castle.run("backup", "--new-location");
      } finally {
        await s3.stop();
      }
    };
  });

  it("age-identity: the old key no longer opens the secrets", async () => {
    const [old] = findKeys(await readFile(join(castle.folder, "config/castle/identity"), "utf8"));
    await rotate("age-identity");
    castle.env["CASTLE_AGE_IDENTITY"] = old?.reveal() ?? "";
    const { stdout } = await castle.try("secrets", "-o", "json");
    delete castle.env["CASTLE_AGE_IDENTITY"];
    expect(stdout).toContain("secrets/unreadable");
  });

  it("s3 and volume-backup-key: scheduled backups go on after the old key is revoked", async () => {
    Object.assign(castle.env, (await s3.addKey("second")).login);
    await rotate("s3");
    await firstKey.revoke();
    await rotate("volume-backup-key");
    await expectScheduledBackup("keys");
  });

  it.each(["sops-key", "git"])("%s: Flux gets another Secret, and reconciles", async (credential) => {
    // The keys must not reach `castle.outputs`.
    const read = async () =>
      (await castle.start("kubectl", "--", "-n", "flux-system", "get", "secrets", "-o=jsonpath={..data}"))
        .stdout;
    const before = await read();
    await rotate(credential);
    expect(await read()).not.toBe(before);
    await castle.run("reconcile");
  });

  it.each([
    { credential: "talos-ca", program: "talosctl", file: "talosconfig", args: ["version"] },
    { credential: "kubernetes-ca", program: "kubectl", file: "kubeconfig", args: ["get", "--raw=/api"] },
  ])(
    "$credential: the old $file stops working, and no node restarts",
    async ({ credential, program, file, args }) => {
      const old = join(castle.folder, `old.${file}`);
      await copyFile(join(castle.home, file), old);
      const call = async () =>
        (await execa(await part(program), [`--${file}`, old, ...args], { reject: false })).exitCode;
      const boots = await readBoots();
      expect(await call()).toBe(0);
      await rotate(credential);
      expect(await call()).toBe(1);
      expect(await readBoots()).toEqual(boots);
    },
  );

  it("publishes and backs up with the new credentials, and has nothing left to change", async () => {
    const blog = await openBlog(castle);
    const commit = await blog.write("After the rotations");
    expect(await blog.publish()).toMatchObject({ commit });
    await expectScheduledBackup("after");
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
  });

  testNoLeaks(() => castle);
});

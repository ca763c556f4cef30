import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { RESTIC_IMAGE } from "../../src/manifests/platform/storage/images.ts";
import { volumePath } from "../../src/manifests/platform/storage/layout.ts";
import { CastleCommand } from "./castle-command.ts";
import { Counter } from "./data/counter.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";

const WORKER = "t-saved-worker-1";
const REPLACE = ["replace", WORKER, "--yes"];
const REBUILD = ["rebuild", "--yes"];
const DOWN = ["down", "--yes"];
const savedShape = z.object({
  plan: z.object({ saved: z.array(z.object({ undo: z.string().optional() })) }),
});

describe.skipIf(!canRunLab)("without a backup section or a backup, every acknowledged write", () => {
  let castle: CastleCommand;
  let counter: Counter;

  /** Prints how long the commands took, and how long the application was down. */
  const run = async (...commands: readonly string[][]) => {
    const [before, start] = [await counter.read(), performance.now()];
    for (const command of commands) await castle.run(...command);
    const seconds = Math.round((performance.now() - start) / 1000);
    const { acknowledged, lost, downtime } = await counter.read(before);
    console.log(`${commands.map(([name]) => name).join(", ")}: ${seconds} s, down for ${downtime} s`);
    return { hasWritten: acknowledged > before.acknowledged, lost };
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-saved");
    counter = new Counter(castle);
    await castle.spec(`nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
storage: { size: 2GiB }
bootstrap: [{ manifests: ["@${await counter.define(WORKER)}"] }]
`);
    await castle.run("up");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it.each([[[REPLACE]], [[REBUILD]], [[DOWN, ["up"]]]])("survives %j", async (commands) => {
    expect(await run(...commands)).toEqual({ hasWritten: true, lost: [] });
  });

  it.each([
    ["finished volume-stop", REPLACE, [REPLACE]],
    [`finished node-${WORKER}`, REPLACE, [REPLACE]],
    ["finished wipe", REBUILD, [REBUILD]],
    ["started machines", DOWN, [DOWN, ["up"]]],
  ])("survives a kill after %s of %j", async (moment, killed, commands) => {
    const before = await counter.read();
    expect((await killCommand(castle, killed, moment)).at).toBeDefined();
    for (const command of commands) await castle.run(...command);
    expect((await counter.read(before)).lost).toEqual([]);
  });

  it("survives in a folder that has lost its PersistentVolume, and in a file beside that folder", async () => {
    const parent = "/var/mnt/local-path";
    const path = `${parent}/pvc-11111111-2222-3333-4444-555555555555_default_letters`;
    await castle.kubectl("delete", "-f", await writeOnce("letters", { path }));
    await castle.kubectl("delete", "-f", await writeOnce("loose", { path: parent }));
    const { plan } = await castle.ask(savedShape, ...REPLACE);
    const commands = plan.saved.flatMap(({ undo }) => undo ?? []);
    for (const command of commands) await castle.run(...command.split(" ").slice(1), "--yes");
    const [, loose = ""] = /default\/(local-path-\w+)/.exec(commands.join()) ?? [];
    const read = (name: string) =>
      castle.talosctl("-n", WORKER, "read", `${volumePath({ namespace: "default", name })}/file`);
    expect(commands).toHaveLength(2);
    expect([await read("letters"), await read(loose)]).toEqual(["letters", "loose"]);
  });

  it("is not wiped with the kubelet's container, to which a subPath leads", async () => {
    await writeOnce("notes", { path: "/var/notes", subPath: "app" });
    for (const command of [["backup"], REPLACE]) {
      const { stdout, stderr } = await castle.try(...command);
      expect(stdout + stderr).toMatch(/default\/notes.*in the kubelet's container/);
    }
    expect(await castle.kubectl("exec", "notes", "--", "cat", "/data/file")).toBe("notes");
  });

  /** Starts a pod that writes its name to a new `hostPath` volume. @returns the path of its manifest */
  async function writeOnce(name: string, { path, subPath }: { path: string; subPath?: string }) {
    const [accessModes, size] = [["ReadWriteOnce"], { storage: "1Gi" }];
    const common = { accessModes, storageClassName: "by-hand" };
    // The kubelet cannot create a folder below /var/mnt, but the container runtime does.
    const hostPath = { path, type: subPath && "DirectoryOrCreate" };
    const container = {
      name,
      image: RESTIC_IMAGE,
      command: ["sh", "-ec", `printf ${name} >/data/file; exec sleep 3600`],
      readinessProbe: { exec: { command: ["test", "-s", "/data/file"] }, periodSeconds: 1 },
      volumeMounts: [{ name, mountPath: "/data", subPath }],
    };
    const volumes = [{ name, persistentVolumeClaim: { claimName: name } }];
    const items = Object.entries({
      Pod: { containers: [container], volumes, terminationGracePeriodSeconds: 1 },
      PersistentVolumeClaim: { ...common, volumeName: name, resources: { requests: size } },
      PersistentVolume: { ...common, capacity: size, hostPath },
    }).map(([kind, spec]) => ({ apiVersion: "v1", kind, metadata: { name }, spec }));
    const manifest = await castle.file(`${name}.json`, { apiVersion: "v1", kind: "List", items });
    await castle.kubectl("apply", "-f", manifest);
    await castle.kubectl("wait", "--for=condition=Ready", `pod/${name}`, "--timeout=120s");
    return manifest;
  }
});

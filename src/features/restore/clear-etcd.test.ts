import { assert, expect, it } from "vitest";
import { z } from "zod";
import { fakeCastles, respondWith, streamMessages } from "../../../test/fixtures/talos/fake-castle.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import { addClearPod, removeClearPod } from "./clear-etcd-pod.ts";
import { clearEtcd, prepareClearing } from "./clear-etcd.ts";

const createCastle = fakeCastles();
const CONFIG = "machine: { kubelet: { image: mirror/kubelet:v1 }, pods: [{ metadata: { name: own } }] }";
const requestShape = z.object({ data: z.instanceof(Buffer), mode: z.string(), dryRun: z.boolean() });

function toResource(yamlSpec: string) {
  return { resource: { metadata: { id: "one", version: "1", phase: "running" }, spec: { yamlSpec } } };
}

async function createPlane({
  kubelet = "Running",
  selinux = "enabled, permissive",
  runsPods = true,
  canPull = true,
} = {}) {
  const applied: string[] = [];
  const { run, clients } = await createCastle(() => ({
    machine: {
      ServiceList: respondWith(() => ({ services: [{ id: "kubelet", state: kubelet }] })),
      List: streamMessages(() => (runsPods && applied.length > 0 ? [] : [{ relativeName: "member" }])),
      Read: streamMessages(() => [{ bytes: Buffer.from("boot\n") }]),
      ...(canPull && { ImagePull: respondWith(() => ({})) }),
      ApplyConfiguration: respondWith((request) => {
        const { data, mode, dryRun } = requestShape.parse(request);
        if (!dryRun)
          applied.push(`${mode} ${data.includes("castle-clear-etcd") ? "with" : "without"} the pod`);
        return { mode };
      }),
    },
    resources: {
      Get: (_: unknown, reply: (error: null, answer: object) => void) => reply(null, toResource(CONFIG)),
      List: streamMessages(() => [toResource(`selinuxState: ${selinux}`)]),
    },
  }));
  const client = await clients.trusted(run.castle.nodes[0] ?? assert.fail());
  return { run, applied, prepare: async () => (await prepareClearing(run, client)) ?? assert.fail() };
}

it("the pod is only tried, so that a restart ends it", async () => {
  const { run, applied, prepare } = await createPlane();
  await clearEtcd(run, [await prepare()]);
  expect(applied).toEqual(["TRY with the pod"]);
});

it("a pod that does not run is withdrawn, and the error names the node that still has its data", async () => {
  const { run, applied, prepare } = await createPlane({ runsPods: false });
  await expect(clearEtcd({ ...run, timeout: 1 }, [await prepare()])).rejects.toMatchObject({
    hint: expect.stringContaining("--wipe fortress-cp-1"),
    details: { nodes: ["fortress-cp-1"] },
  });
  expect(applied).toEqual(["TRY with the pod", "NO_REBOOT without the pod"]);
});

it.each([
  [{ kubelet: "Failed" }, "kubelet has stopped"],
  [{ selinux: "enabled, enforcing" }, "SELinux"],
  [{ canPull: false }, "cannot pull mirror/kubelet:v1"],
])("a control plane with %j is refused before any change", async (fault, reason) => {
  const { applied, prepare } = await createPlane(fault);
  await expect(prepare()).rejects.toMatchObject({
    code: "backup/etcd-data",
    message: expect.stringContaining(reason),
    hint: expect.stringContaining("--wipe fortress-cp-1"),
  });
  expect(applied).toEqual([]);
});

it("a second attempt replaces the pod, and leaves the rest of the configuration", () => {
  const config = `${CONFIG}\n---\nkind: HostnameConfig`;
  const first = addClearPod(config, "image", "boot").reveal();
  const second = addClearPod(first, "image", "boot").reveal();
  expect(second).not.toBe(first);
  expect(second.match(/castle-clear-etcd/g)).toHaveLength(1);
  expect(splitDocuments(removeClearPod(second).reveal())).toEqual(splitDocuments(config));
});

import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { cgroupProcesses } from "../../src/lab/machine/cgroup.ts";
import { machineNames } from "../../src/lab/machine/names.ts";
import { poll } from "../../src/support/poll.ts";
import { run } from "../../src/support/run.ts";
import { CastleCommand, EVENTUALLY } from "../e2e/castle-command.ts";
import { askEtcd, nodesOf, status, suspendKustomization, waitForStatus } from "../e2e/cluster.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { raiseAlarm } from "./etcd-alarm.ts";

const NAME = "t-ward-long";
const HOST = `blog.${NAME}.lan`;

const diagnosesShape = z.object({
  diagnoses: z.array(z.object({ disease: z.string(), object: z.string() })),
});

interface Drill {
  readonly inject: () => Promise<unknown>;
  /** Rule and object; the rule may also report other objects. */
  readonly expected: string;
  /** The rule reports no other object. */
  readonly alone?: boolean;
  readonly heal: () => Promise<unknown>;
}

/** True or not by what else this machine does meanwhile: it is asked for only where it was made. */
const isSlowDisk = (name: string) => name.startsWith("etcd-slow-disk: ");

/** What cannot be sick beside others: each upsets the castle as a whole, so each is healed before the next. */
describe.skipIf(!canRunLab)("the doctor detects one injected fault at a time", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec("gitops: {}\n");
    await castle.run("up", "--install-tools");
  });

  afterAll(async () => {
    await castle.remove();
  });

  async function found(): Promise<readonly string[]> {
    const { stdout, stderr } = await castle.try("doctor", "-o", "json");
    if (stdout === "") throw new Error(stderr);
    const { diagnoses } = diagnosesShape.parse(JSON.parse(stdout));
    return diagnoses.map(({ disease: id, object }) => `${id}: ${object}`);
  }

  const isWell = () => until((names) => names.every(isSlowDisk));

  async function until(look: (names: readonly string[]) => boolean): Promise<readonly string[]> {
    let last: readonly string[] = [];
    return poll(
      async () => {
        last = await found();
        return look(last) ? last : undefined;
      },
      {
        interval: 1_000,
        timeout: 300_000,
        onTimeout: () => new Error(`the doctor's last words: ${last.join("; ")}`),
      },
    );
  }

  async function nodeOf(node: string) {
    const known = (await nodesOf(castle)).find(({ name }) => name === `${NAME}-${node}`);
    if (known === undefined) throw new Error(`${NAME} has no ${node}`);
    return known;
  }

  async function namesOf(node: string) {
    return machineNames({ lab: castle.labs.lab, state: castle.labs.state }, (await nodeOf(node)).vmid);
  }

  async function control() {
    return (await castle.lab()).control;
  }

  /** A program that runs in a machine, by the id that it has on this host. */
  async function findPid(node: string, program: string): Promise<number> {
    const { cgroup } = await namesOf(node.slice(NAME.length + 1));
    for (const pid of await cgroupProcesses(cgroup)) {
      const name = await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "");
      if (name.trim() === program) return pid;
    }
    throw new Error(`${node} runs no ${program}`);
  }

  const dns = (...args: readonly string[]) => castle.kubectl("-n", "kube-system", ...args);

  const corefile = z.object({ data: z.object({ Corefile: z.string() }) });
  async function serves(domain: string): Promise<void> {
    const { data } = corefile.parse(JSON.parse(await dns("get", "configmap", "coredns", "-o", "json")));
    const Corefile = data.Corefile.replace(/(?<=kubernetes )\S+/, domain);
    await dns("patch", "configmap", "coredns", "--type=merge", "-p", JSON.stringify({ data: { Corefile } }));
  }

  const drills: readonly Drill[] = [
    {
      expected: "cluster-dns: Service kube-system/kube-dns",
      inject: () => dns("scale", "deployment", "coredns", "--replicas=0"),
      heal: () => dns("scale", "deployment", "coredns", "--replicas=2"),
    },
    {
      // Its pods are ready, and know nothing of the cluster; they read their file again within a minute.
      expected: "cluster-dns: Service kube-system/kube-dns",
      inject: () => serves("elsewhere.local"),
      heal: () => serves("cluster.local"),
    },
    {
      expected: `site-name: ${HOST}`,
      inject: async () => (await control()).call("hosts", { records: { [HOST]: "192.168.1.99" } }),
      heal: () => castle.run("up"),
    },
    {
      expected: `certificate-stuck: Certificate site-blog/web`,
      inject: async () => {
        await (await control()).call("hosts", { records: { [HOST]: "192.168.1.99" } });
        await castle.kubectl("-n", "site-blog", "delete", "secret", "web-tls");
      },
      // The first one restores the kept certificate, and the second keeps any that was issued meanwhile.
      heal: async () => {
        await castle.run("up");
        // The order fails if the CA validates before the name is corrected, and is not retried for 15 minutes.
        const issuing = 'jsonpath={.status.conditions[?(@.type=="Issuing")].status}';
        const read = () => castle.kubectl("-n", "site-blog", "get", "certificate/web", "-o", issuing);
        await vi.waitUntil(async () => (await read()) !== "True", EVENTUALLY);
        await castle.run("up");
      },
    },
    {
      // Every member reports it, and one has it.
      expected: `etcd-alarm: ${NAME}-cp-1`,
      alone: true,
      inject: async () => raiseAlarm(castle, await nodeOf("cp-1")),
      heal: async () => askEtcd(castle, [await nodeOf("cp-1")], ["alarm", "disarm"]),
    },
    {
      expected: `address-conflict: ${NAME}-worker-2 192.168.1.215`,
      inject: () => onWire("worker-1", "add"),
      heal: () => onWire("worker-1", "delete"),
    },
    {
      expected: "load-balancer-silent: Service traefik/traefik",
      inject: async () => {
        await suspendKustomization(castle, "metallb");
        await speakers('{"spec":{"template":{"spec":{"nodeSelector":{"nowhere":"at-all"}}}}}');
      },
      heal: async () => {
        await speakers('[{"op":"remove","path":"/spec/template/spec/nodeSelector/nowhere"}]', "--type=json");
        await resume();
      },
    },
    {
      // As kube-proxy itself once did it, in an image without /etc/protocols, an hour after its start.
      expected: "service-rules: Service traefik/traefik",
      inject: () => Promise.all(["worker-1", "worker-2"].map((node) => withoutRules(node))),
      heal: () =>
        castle.kubectl("-n", "kube-system", "delete", "pods", "-l", "k8s-app=kube-proxy", "--grace-period=1"),
    },
  ];

  async function withoutRules(node: string): Promise<void> {
    const { namespace } = await namesOf(node);
    const flush = ["flush", "map", "ip", "kube-proxy", "service-ips"];
    await run("ip", ["netns", "exec", namespace, "nft", ...flush]);
  }

  const resume = () => {
    const patch = JSON.stringify({ spec: { suspend: false } });
    return castle.kubectl(
      "-n",
      "flux-system",
      "patch",
      "kustomization",
      "metallb",
      "--type=merge",
      "-p",
      patch,
    );
  };
  const speakers = (patch: string, type = "--type=strategic") =>
    castle.kubectl("-n", "metallb-system", "patch", "daemonset", "speaker", type, "-p", patch);

  async function onWire(node: string, verb: "add" | "delete"): Promise<void> {
    const { namespace } = await namesOf(node);
    await run("ip", ["-n", namespace, "address", verb, "192.168.1.215/32", "dev", "eth0"]);
  }

  it.each(drills)("$expected", async ({ expected, alone = false, inject, heal }) => {
    await isWell();
    await inject();
    try {
      const names = await until((all) => all.includes(expected));
      const [rule = ""] = expected.split(":");
      expect(alone ? names.filter((name) => name.startsWith(rule)) : [expected]).toEqual([expected]);
    } finally {
      await heal();
    }
    await isWell();
  });

  it("an API server that hangs behind the VIP blocks no command, and is reported", async () => {
    const { vip } = await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    const holder = vip.holder ?? "";
    const pid = await findPid(holder, "kube-apiserver");
    process.kill(pid, "SIGSTOP");
    try {
      await castle.run("certs");
      expect((await status(castle))?.nodes.map(({ kubernetes }) => kubernetes)).toContain("ready");
      await expect
        .poll(async () => (await castle.try("health")).stdout, { interval: 1_000, timeout: 120_000 })
        .toContain(`kube-apiserver on ${holder}`);
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await isWell();
  });

  it("an etcd leader with a slow disk is reported", async () => {
    const { etcd } = z
      .object({ etcd: z.object({ leader: z.string() }) })
      .parse(JSON.parse(await castle.run("status", "-o", "json")));
    const pid = await findPid(etcd.leader, "etcd");
    // Half a second is five heartbeats too late, and no election.
    for (let time = 0; time < 8; time += 1) {
      await run("sh", ["-c", `kill -STOP ${pid}; sleep 0.5; kill -CONT ${pid}; sleep 0.5`]);
    }
    const expected = `etcd-slow-disk: ${etcd.leader}`;
    expect(await until((names) => names.includes(expected))).toContain(expected);
  });
});

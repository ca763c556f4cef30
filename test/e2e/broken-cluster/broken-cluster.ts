import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { parse, stringify } from "yaml";
import { z } from "zod";
import { rules } from "../../../src/cluster/examination/diagnose.ts";
import { poll } from "../../../src/support/poll.ts";
import { COMMAND_INTERVAL_MS, type CastleCommand } from "../castle-command.ts";
import { breakCluster } from "./break-cluster.ts";
import { expectedFindings } from "./objects.ts";

const healthShape = z.object({
  healthy: z.boolean(),
  milliseconds: z.number(),
  checks: z.array(
    z.object({
      id: z.string(),
      verdict: z.string(),
      unknown: z.string().optional(),
      findings: z.array(z.object({ object: z.string(), message: z.string() })).default([]),
    }),
  ),
});
const diagnosesShape = z.object({
  diagnoses: z.array(
    z.object({
      disease: z.string(),
      object: z.string(),
      message: z.string(),
      evidence: z.array(z.string()),
      command: z.string().optional(),
    }),
  ),
  unknown: z.array(z.object({ disease: z.string(), reason: z.string() })),
});
type Diagnoses = z.infer<typeof diagnosesShape>;

/** Milliseconds that a castle has to settle: pods come and go, Flux looks again. */
const SETTLE_TIMEOUT_MS = 150_000;

async function diagnoses(castle: CastleCommand, ...args: readonly string[]): Promise<Diagnoses> {
  const { stdout, stderr } = await castle.try("doctor", "-o", "json", ...args);
  if (stdout === "") throw new Error(stderr);
  return diagnosesShape.parse(JSON.parse(stdout));
}

const names = ({ diagnoses: found }: Diagnoses) =>
  found
    // True or not by what else this machine does meanwhile: of all findings the only one that the test did not cause.
    .filter(({ disease }) => disease !== "etcd-slow-disk")
    .map(({ disease, object }) => `${disease}: ${object}`)
    .toSorted();

/** Looks until the doctor says exactly that, or for the last time. */
async function settled(
  castle: CastleCommand,
  expected: readonly string[],
  isWhole: (found: Diagnoses) => boolean = () => true,
): Promise<Diagnoses> {
  let last: Diagnoses | undefined;
  return poll(
    async () => {
      last = await diagnoses(castle);
      return JSON.stringify(names(last)) === JSON.stringify(expected) &&
        last.unknown.length === 0 &&
        isWhole(last)
        ? last
        : undefined;
    },
    {
      interval: COMMAND_INTERVAL_MS,
      timeout: SETTLE_TIMEOUT_MS,
      onTimeout: () => {
        const found = last === undefined ? [] : names(last);
        const missing = expected.filter((name) => !found.includes(name));
        const others = last?.diagnoses.filter(
          ({ disease, object }) => !expected.includes(`${disease}: ${object}`),
        );
        return new Error(
          `the doctor's last look: ${JSON.stringify({ missing, others, unknown: last?.unknown })}`,
        );
      },
    },
  );
}

/** @param getCastle a running castle with its platform */
export function testDoctorOnHealthy(getCastle: () => CastleCommand): void {
  it("finds nothing in a healthy cluster, and checks every rule", async () => {
    const found = await settled(getCastle(), []);
    expect(names(found)).toEqual([]);
  });

  it("castle health passes all checks in one run", async () => {
    let last: unknown[] = [];
    const health = await poll(
      async () => {
        const looked = healthShape.parse(JSON.parse((await getCastle().try("health", "-o", "json")).stdout));
        console.log(`castle health of five nodes: ${looked.milliseconds} ms`);
        last = looked.checks.filter(({ verdict, unknown }) => verdict !== "healthy" || unknown !== undefined);
        // A busy machine may not answer within health's few seconds, and Talos then calls its own services unhealthy.
        return last.length > 0 ? undefined : looked;
      },
      {
        interval: COMMAND_INTERVAL_MS,
        timeout: SETTLE_TIMEOUT_MS,
        onTimeout: () => new Error(`never healthy: ${JSON.stringify(last)}`),
      },
    );
    expect(health.checks.map(({ id }) => id)).toEqual(
      expect.arrayContaining(["flux", "releases", "dns", "load-balancers", "certificates"]),
    );
    expect(health.healthy).toBe(true);
  });
}

/**
 * Injects known faults and expects exactly these findings.
 * @param getCastle a running castle of five nodes with its platform; its faults are left in place
 * @param folder the castle's own in its repository
 */
export function testDoctorOnFaults(getCastle: () => CastleCommand, folder: string): void {
  let castle: CastleCommand;

  beforeAll(() => {
    castle = getCastle();
  });

  it("reports what a kubeconfig without permissions cannot read, instead of a healthy cluster", async () => {
    await castle.kubectl("create", "serviceaccount", "visitor");
    const token = (await castle.kubectl("create", "token", "visitor")).trim();
    // Asks for credentials, so the output must bypass the secret scan.
    const view = await castle.start("kubectl", "--", "config", "view", "--raw", "--minify");
    expect([view.stderr, view.exitCode]).toEqual(["", 0]);
    const admin = z
      .looseObject({ users: z.array(z.object({ name: z.string(), user: z.unknown() })) })
      .parse(parse(view.stdout));
    const file = join(castle.folder, "visitor.kubeconfig");
    const users = admin.users.map(({ name }) => ({ name, user: { token } }));
    await writeFile(file, stringify({ ...admin, users }), { mode: 0o600 });
    const { exitCode } = await castle.try("doctor", "--kubeconfig", file);
    expect(exitCode).toBe(3);
    const found = await diagnoses(castle, "--kubeconfig", file);
    expect(found.diagnoses).toEqual([]);
    expect(found.unknown.map(({ disease }) => disease)).toEqual(
      rules.filter(({ requiredKinds }) => requiredKinds !== undefined).map(({ id }) => id),
    );
    for (const { reason } of found.unknown) expect(reason).toContain("forbidden");
  });

  const deafService = (found: Diagnoses) =>
    found.diagnoses.find(({ object }) => object === "Service ward/deaf");
  let sick: Diagnoses;
  it("reports every fault of the broken cluster with its ID and object, and nothing else", async () => {
    await breakCluster(castle, folder);
    const expected = expectedFindings(castle.name, `${castle.name}-worker-2`);
    // Until a Service's pods are ready, only the ports that they declare are known.
    sick = await settled(castle, expected, (found) => deafService(found)?.evidence.length === 3);
    expect(names(sick)).toEqual(expected);
    for (const { evidence, command } of sick.diagnoses) {
      expect(evidence.length).toBeGreaterThan(0);
      expect(command).toBeTruthy();
    }
  });

  it("traces a wrong port to the socket that is open instead", () => {
    expect(deafService(sick)?.evidence).toEqual([
      "Service ward/deaf: port 80, targetPort 8001",
      expect.stringMatching(/^→ EndpointSlice ward\/deaf-\S+: 10\.244\.\d+\.\d+:8001$/),
      expect.stringMatching(/^→ Pod ward\/well-\S+ on \S+: listens on 8000$/),
    ]);
  });

  it("suggests commands that fix the faults", async () => {
    const mended = ["Service ward/deaf", "Kustomization ward/asleep", `Node ${castle.name}-worker-2`];
    for (const { object, command = "" } of sick.diagnoses.filter((one) => mended.includes(one.object))) {
      expect(`${object}: ${command}`).toMatch(/: castle kubectl -- /);
      // As a shell takes the words apart; no other quotes are in them.
      const words = [...command.matchAll(/'([^']*)'|(\S+)/g)].map(
        ([, quoted, plain]) => quoted ?? plain ?? "",
      );
      await castle.run(...words.slice(1));
    }
    const left = expectedFindings(castle.name, `${castle.name}-worker-2`).filter(
      (name) => !mended.some((object) => name.endsWith(`: ${object}`)),
    );
    // Awake, it applies what is in the repository's root, as any other does.
    expect(names(await settled(castle, left))).toEqual(left);
  });
}

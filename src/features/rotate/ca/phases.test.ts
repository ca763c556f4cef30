import { X509Certificate } from "node:crypto";
import { expect, it } from "vitest";
import { createAuthority, createBundle } from "../../../../test/fixtures/checked-out-cluster.ts";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { fortress, fortressNode } from "../../../../test/fixtures/talos/castle.ts";
import { talosconfig } from "../../../../test/fixtures/talos/node.ts";
import { requireSecret } from "../../../clients/secrets/require-secret.ts";
import { formerName } from "../../../formats/secrets/names.ts";
import { listTrusted, readAuthority } from "../../../clients/talos/authorities.ts";
import { readCredentials } from "../../../clients/talos/talosconfig.ts";
import { applyPhase, readCaRotation } from "../../../cluster/infrastructure/ca-rotation.ts";
import type { CaRotation } from "../../../formats/secrets/ca-rotation.ts";
import { known } from "../../../spec/known.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { type CaCluster, runPhases } from "./phases.ts";

const [old, next] = [await createAuthority(), await createAuthority()];
const FIRST: CaRotation = { cluster: "id", name: "talos", phase: "trust", old, next };
const BUNDLE = createBundle("id", old);
const nodes = [fortressNode("worker", 1), fortressNode("controlplane", 1)];
const [WORKER, PLANE] = ["fortress-w-1", "fortress-cp-1"];
const inPhase = (phase: string) => [`${phase} ${PLANE}`, `${phase} ${WORKER}`];
const formatConfig = ({ certificate } = old) => `machine: { ca: { crt: ${btoa(certificate)} } }`;

function open() {
  const store = memoryStore(
    new Map(Object.entries({ "talos-secrets": BUNDLE, talosconfig: talosconfig("fortress") })),
  );
  const configs = new Map(nodes.map(({ name }) => [name, formatConfig()]));
  const events: string[] = [];
  const expectAccess = async (config: string) => {
    const { certificate, authority } = readCredentials(await requireSecret(run, "talosconfig"));
    const trusted = listTrusted(config, "talos");
    const isSigner = (one: string) =>
      new X509Certificate(certificate).verify(new X509Certificate(one).publicKey);
    expect([trusted.some(isSigner), authority.includes(known(trusted[0]))]).toEqual([true, true]);
  };
  const cluster: CaCluster = {
    roles: ["controlplane", "worker"],
    readConfig: async ({ name }) =>
      configs.get(name) ??
      Promise.reject(new CastleError("talos/unreachable", { message: `${name} is off` })),
    changeNode: async ({ name }, { phase }, config) => {
      if (config === undefined) return;
      // After a kill at this moment, the store must have the phase, and credentials for the node in both states.
      expect(await readCaRotation(run)).toMatchObject({ phase });
      for (const one of [known(configs.get(name)), config.reveal()]) await expectAccess(one);
      events.push(`${phase} ${name}`);
      configs.set(name, config.reveal());
    },
    moveClients: async () => void events.push("move clients"),
    finish: async () => void events.push("finish"),
    saveLocally: async () => undefined,
  };
  const run = { castle: { ...fortress, nodes }, store, report: () => {}, now: () => new Date() };
  return { run, configs, events, rotate: () => runPhases(run, cluster, FIRST) };
}

it("the old CA is dropped last, after every node and client has moved to the new one", async () => {
  const { run, configs, events, rotate } = open();
  await rotate();
  expect(events).toEqual([
    ...inPhase("trust"),
    ...inPhase("issue"),
    "move clients",
    ...inPhase("drop"),
    "finish",
  ]);
  for (const config of configs.values()) expect(listTrusted(config, "talos")).toEqual([next.certificate]);
  expect(readAuthority(await requireSecret(run, "talos-secrets"), "talos").certificate).toBe(
    next.certificate,
  );
  expect(readCredentials(await requireSecret(run, "talosconfig")).authority).toBe(next.certificate);
  expect(await readCaRotation(run)).toBeUndefined();
});

it("the store keeps the secrets with the old CA, for earlier backups", async () => {
  const { run, rotate } = open();
  await rotate();
  expect((await run.store.get(formerName(BUNDLE)))?.reveal()).toBe(BUNDLE.reveal());
});

it("while a node is unreachable, the others go no further than the current phase", async () => {
  const { run, configs, events, rotate } = open();
  configs.delete(WORKER);
  await expect(rotate()).rejects.toMatchObject({ hint: expect.stringContaining(`castle replace ${WORKER}`) });
  expect(events).toEqual([`trust ${PLANE}`]);
  expect(await run.store.get("talos-secrets")).toBe(BUNDLE);
});

it("a run with an outdated record goes on from the phase that the nodes have reached", async () => {
  const { configs, events, rotate } = open();
  configs.set(PLANE, applyPhase(formatConfig(), { ...FIRST, phase: "drop" }).reveal());
  configs.set(WORKER, applyPhase(formatConfig(), { ...FIRST, phase: "issue" }).reveal());
  await rotate();
  expect(events).toEqual([`drop ${WORKER}`, "finish"]);
});

it("nothing is changed if a node has a CA that the record does not know", async () => {
  const { configs, events, rotate } = open();
  configs.set(WORKER, formatConfig(await createAuthority()));
  await expect(rotate()).rejects.toMatchObject({ code: "talos/secrets-outdated" });
  expect(events).toEqual([]);
});

import { X509Certificate } from "node:crypto";
import { expect, it } from "vitest";
import { createAuthority } from "../../../../test/fixtures/checked-out-cluster.ts";
import { fortressNode } from "../../../../test/fixtures/talos/castle.ts";
import type { Credentials } from "../../../clients/talos/talosconfig.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { probePhase } from "./nodes.ts";

const CAS = { old: await createAuthority(), next: await createAuthority() };

it.each([
  ["trust", "old", ["old"], "talos/refused"],
  ["trust", "old", ["old", "next"], undefined],
  ["issue", "old", ["old", "next"], "talos/refused"],
  ["issue", "next", ["old", "next"], undefined],
  ["drop", "next", ["old", "next"], "fortress-cp-1 still accepts the old CA"],
  ["drop", "next", ["next"], undefined],
] as const)(
  "in the phase %s, a server with a certificate from %s that accepts %j is waited for because of: %s",
  async (phase, issuer, accepted, expected) => {
    const call = async ({ authority, certificate }: Credentials) => {
      const keys = accepted.map((name) => new X509Certificate(CAS[name].certificate).publicKey);
      const isAccepted = keys.some((key) => new X509Certificate(certificate).verify(key));
      if (!isAccepted || !authority.includes(CAS[issuer].certificate))
        throw new CastleError("talos/refused", { message: "bad certificate" });
    };
    const server = { node: fortressNode("controlplane", 1), now: new Date() };
    const probe = probePhase({ cluster: "id", name: "talos", phase, ...CAS }, server, call);
    expect(await probe.catch(({ code }) => code)).toBe(expected);
  },
);

it("a lost connection does not count as a refusal of the old CA", async () => {
  const failures = [undefined, new CastleError("talos/unreachable", { message: "it restarts" })];
  const call = async () => {
    const failure = failures.shift();
    if (failure !== undefined) throw failure;
  };
  const server = { node: fortressNode("controlplane", 1), now: new Date() };
  await expect(
    probePhase({ cluster: "id", name: "talos", phase: "drop", ...CAS }, server, call),
  ).rejects.toThrow("it restarts");
});

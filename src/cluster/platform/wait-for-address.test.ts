import { expect, onTestFinished, test } from "vitest";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { waitForExternalAddress } from "./wait-for-address.ts";

const castle = parseCastle(
  "castle: home\nhypervisor: lab\ngitops: {}\nloadBalancer: { provider: external }\ningress: { address: 10.9.0.1 }",
);

/** @param answers the Service's addresses at each poll; the last entry repeats */
async function wait(timeout: number, ...answers: (readonly string[])[]) {
  const stub = await StubApi.open((_, path) => {
    if (!path.endsWith("/services/traefik")) return { body: { items: [] } };
    const ingress = (answers.length > 1 ? answers.shift() : answers[0])?.map((ip) => ({ ip }));
    return { body: { status: { loadBalancer: { ingress } } } };
  });
  onTestFinished(() => stub.close());
  return waitForExternalAddress(
    { castle, timeout, signal: new AbortController().signal, report: () => undefined },
    stub.api,
  );
}

test("an external address that is assigned late is awaited", async () => {
  expect(await wait(60_000, [], ["10.9.0.1"])).toEqual({ detail: "10.9.0.1" });
});

test("without applications, a missing address does not fail the run", async () => {
  expect(await wait(0, [])).toMatchObject({ incomplete: true });
});

test("an address that differs from the spec fails with both addresses in the message", async () => {
  await expect(wait(0, ["10.9.0.7"])).rejects.toThrow("10.9.0.7 instead of 10.9.0.1");
});

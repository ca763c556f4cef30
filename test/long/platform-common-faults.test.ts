import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CHALLENGE_PRIORITY } from "../../src/manifests/platform/entry-points.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { runFailing, smallCastle } from "../e2e/platform-faults.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";

const NAME = "t-wrong";
/** A host without a saved certificate. */
const OTHER = `shop.${NAME}.lan`;

/** Faults of a running platform: reported by name within seconds, and mended by the next `up`. */
describe.skipIf(!canRunLab)("a platform with common faults", () => {
  let castle: CastleCommand;
  const patch = (...args: readonly string[]) => castle.kubectl("patch", "--type=merge", ...args);

  async function apply(object: object): Promise<void> {
    const file = join(castle.folder, "object.json");
    await writeFile(file, JSON.stringify(object));
    await castle.kubectl("apply", "-f", file);
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(smallCastle());
    await castle.run("up", "--install-tools");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("pulls castle's own images from the registry that castle pushed them to", async () => {
    const images = ["get", "pods", "-A", "-o", "jsonpath={.items[*].spec.containers[*].image}"];
    const running = (await castle.kubectl(...images)).split(" ");
    expect(running).toContain("registry.lan/tazlab/placeholder:v1");
    expect(running.filter((image) => image.startsWith("castle.local/"))).toEqual([]);
  });

  it("with a key that Git rejects: reconcile names the repository, and up restores the key", async () => {
    const wrong = JSON.stringify({ stringData: { password: "wrong" } });
    await patch("-n", "flux-system", "secret", "git-access", "-p", wrong);
    expect(await runFailing(castle, 1, "reconcile")).toMatchObject({
      code: "kubernetes/not-ready",
      message: expect.stringMatching(/GitRepository flux-system\/flux-system is not Ready: .*authenti/s),
      hint: expect.stringContaining("castle up"),
    });
    await castle.run("up");
    await castle.run("reconcile");
  });

  it("with a failed challenge: up quotes the CA's error, and succeeds once it is fixed", async () => {
    // cert-manager's own look before the order is let through: the authority's is not.
    const route = {
      apiVersion: "traefik.io/v1alpha1",
      kind: "IngressRoute",
      metadata: { name: "thief", namespace: "site-blog" },
      spec: {
        entryPoints: ["web"],
        routes: [
          {
            kind: "Rule",
            match: "PathPrefix(`/.well-known/acme-challenge/`) && ClientIP(`192.168.1.1`)",
            priority: CHALLENGE_PRIORITY + 1,
            services: [{ name: "web", port: "http" }],
          },
        ],
      },
    };
    await apply(route);
    const sites = `[{ name: blog, host: ${OTHER} }]`;
    await castle.spec(smallCastle({ sites }));
    const error = await runFailing(castle, 1, "up");
    expect(error).toMatchObject({
      code: "platform/certificate-failed",
      message: expect.stringContaining(`No certificate was issued for ${OTHER}`),
      hint: expect.stringContaining("castle certs"),
    });
    expect(error.message).toMatch(/unauthorized|403|invalid/i);
    expect((await castle.try("certs")).exitCode).toBe(3);
    // cert-manager itself waits longer than up would: it has to be made to order again.
    await castle.kubectl("-n", "site-blog", "delete", "ingressroute", "thief");
    await castle.run("up");
    expect((await castle.try("certs")).exitCode).toBe(0);
  });

  it("with an exhausted pool: up names the Service, and suggests how to find its address's holder", async () => {
    const pool = "192.168.1.231-192.168.1.231";
    await apply({
      apiVersion: "v1",
      kind: "Service",
      metadata: {
        name: "thief",
        namespace: "default",
        annotations: { "metallb.io/loadBalancerIPs": "192.168.1.231" },
      },
      spec: { type: "LoadBalancer", ports: [{ port: 80 }], selector: { app: "thief" } },
    });
    await castle.spec(smallCastle({ loadBalancer: `{ pool: ${pool} }` }));
    expect(await runFailing(castle, 1, "up")).toMatchObject({
      code: "platform/stalled",
      message: expect.stringMatching(
        /Service traefik\/traefik was not assigned an address: AllocationFailed/,
      ),
      hint: expect.stringContaining("get services -A"),
    });
    await castle.kubectl("delete", "service", "thief");
    await castle.run("up");
  });
});

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { publish } from "../../../src/features/publish/publish.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { faultResponse } from "../../fixtures/registry-front.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { COMMITS, tagOf, World } from "./world.ts";

describe.skipIf(!canRunLab)("a release to a busy registry", () => {
  let registry: TestRegistry;
  let world: World;
  const stays = "is not live and nothing was changed: blog-0000000 stays live";

  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry?.close());
  beforeEach(async () => {
    world = await World.open(registry);
  });
  afterEach(() => world.close());

  describe("retries a failed request a limited number of times", () => {
    it.each([
      ["503", faultResponse(503)],
      ["429 with Retry-After", faultResponse(429, { "retry-after": "0" })],
      ["digest invalid", faultResponse(400, {}, JSON.stringify({ errors: [{ code: "DIGEST_INVALID" }] }))],
      ["a connection cut in the middle", { kind: "cut", after: 100_000 } as const],
    ])("%s", async (_what, fault) => {
      let faults = 0;
      const puts: string[] = [];
      world.front.fault = ({ method, path }) => {
        if (method !== "PUT" || !path.includes("/blobs/uploads/")) return undefined;
        puts.push(path);
        // The one large blob fails twice.
        if (faults >= 2 || !path.includes(largest)) return undefined;
        faults += 1;
        return fault;
      };
      const packed = await world.packed(COMMITS.first);
      const largest = encodeURIComponent(packed.layers.toSorted((a, b) => b.size - a.size)[0]?.digest ?? "");
      const receipt = await publish(
        await world.delivery(),
        world.options(COMMITS.first, { build: async () => packed }),
      );
      expect(faults).toBe(2);
      expect(puts.filter((path) => path.includes(largest))).toHaveLength(3);
      // And the configuration of the base, which goes along with the first release on it.
      expect(puts.length).toBe((receipt.registry?.uploaded.blobs ?? 0) + 2 + 1);
      expect(await world.tags()).toContain(packed.tag);
    });

    it("and succeeds if every kind of request fails once", async () => {
      await world.publish(COMMITS.first);
      const failed = new Set<string>();
      world.front.fault = ({ method, path }) => {
        const question = `${method} ${path.replace(/uploads\/.+/, "uploads/")}`;
        if (method === "DELETE" || failed.has(question)) return undefined;
        failed.add(question);
        return faultResponse(failed.size % 2 === 0 ? 503 : 429, { "retry-after": "0" });
      };
      await world.publish(COMMITS.second);
      expect(await world.tags()).toContain(tagOf(COMMITS.second));
      const manifests = `/v2/${world.repository}/manifests`;
      expect([...failed]).toEqual(
        expect.arrayContaining([
          `HEAD ${manifests}/${tagOf(COMMITS.second)}`,
          `POST /v2/${world.repository}/blobs/uploads/`,
        ]),
      );
    });

    it("and reports a registry error, not a build error, if the live image cannot be read", async () => {
      const { digest } = await world.publish(COMMITS.first);
      world.front.fault = ({ path }) =>
        path.endsWith(digest) ? faultResponse(429, { "retry-after": "0" }) : undefined;
      await expect(world.publish(COMMITS.second)).rejects.toMatchObject({
        code: "image/registry-busy",
        exitCode: 30,
      });
    });

    it("and fails if the registry stays busy", async () => {
      let tries = 0;
      world.front.fault = ({ method, path }) => {
        if (method !== "PUT" || !path.includes("/blobs/uploads/")) return undefined;
        tries += 1;
        return faultResponse(503, { "retry-after": "0" });
      };
      const failed = world.publish(COMMITS.first);
      await expect(failed).rejects.toMatchObject({ code: "image/registry-busy", exitCode: 30 });
      await expect(failed).rejects.toThrow(stays);
      expect(tries).toBeLessThanOrEqual(5 * 5);
      expect(await world.tags()).toEqual([]);
    });
  });
});

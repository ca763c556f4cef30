import { expect, it } from "vitest";
import { fakeCastles, respondWith } from "../../../test/fixtures/talos/fake-castle.ts";
import { pullRestoreImage } from "./restore-image.ts";

const createCastle = fakeCastles();
const CONFIG = {
  resource: { metadata: {}, spec: { yamlSpec: "machine: { kubelet: { image: mirror/kubelet:v1 } }" } },
};

it("each control plane pulls its kubelet's image for pods, also if another one cannot", async () => {
  const pulls = new Map<string, unknown>();
  const { run, clients } = await createCastle(({ name }) =>
    name === "fortress-cp-2"
      ? undefined
      : {
          machine: {
            ImagePull: respondWith((request) => {
              pulls.set(name, request);
              return {};
            }),
          },
          resources: {
            Get: (_: unknown, reply: (error: null, answer: object) => void) => reply(null, CONFIG),
          },
        },
  );
  await expect(pullRestoreImage(run, clients)).rejects.toThrow("fortress-cp-2");
  const request = { namespace: "NS_CRI", reference: "mirror/kubelet:v1" };
  expect(pulls).toEqual(
    new Map([
      ["fortress-cp-1", request],
      ["fortress-cp-3", request],
    ]),
  );
});

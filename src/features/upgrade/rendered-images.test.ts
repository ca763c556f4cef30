import { expect, test } from "vitest";
import { fortressOnProxmox } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { renderImages, renderInstallers } from "./rendered-images.ts";

const createCastle = fakeCastles();

test("an upgrade plan fails instead of generating new secrets if the secrets are lost", async () => {
  const { run } = await createCastle(() => undefined, fortressOnProxmox);
  for (const rendered of [renderInstallers(run, "v1.14.1"), renderImages(run, "v1.37.3")])
    await expect(rendered).rejects.toMatchObject({ code: "lifecycle/secrets-lost" });
  expect(await run.store.get("talos-secrets")).toBeUndefined();
});

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, it } from "vitest";
import { stringify } from "yaml";
import { z } from "zod";
import { run } from "../../../src/support/run.ts";
import { installCondaPackage } from "../../fixtures/conda.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";
import { containsSecret } from "../secrets.ts";

const NAME = "own-key";
const PASSWORD = "correct horse";

const recipientsShape = z.object({ ownSopsRecipients: z.array(z.string()) });

/** Leaves its application deployed, for `expectOwnKeyDecrypts` after a rebuild. */
export function testOwnKey(context: () => CastleCommand): void {
  it("decrypts with a key that was given once, and with one that was added to the Secret", async () => {
    const castle = context();
    const [given, added] = [await generateIdentity(), await generateIdentity()];
    const recipient = await identityToRecipient(given);
    await writeFile(join(castle.folder, "keys.txt"), `# public key: ${recipient}\n${given}\n`);
    castle.env["CASTLE_SOPS_AGE_KEY"] = "keys.txt";
    await castle.run("up").finally(() => delete castle.env["CASTLE_SOPS_AGE_KEY"]);
    expect((await castle.ask(recipientsShape, "secrets")).ownSopsRecipients).toContain(recipient);

    const patch = await castle.file("key.json", { stringData: { "age.agekey": added } });
    await castle.kubectl("-n", "flux-system", "patch", "secret/sops-age", "--patch-file", patch);
    const folder = `clusters/${castle.name}/apps/${NAME}`;
    const manifests = await ManifestsClone.open(castle);
    await manifests.pushFiles({
      [`${folder}/namespace.yaml`]: stringify({
        apiVersion: "v1",
        kind: "Namespace",
        metadata: { name: NAME },
      }),
      [`${folder}/secret.yaml`]: await encryptSecret(castle, "given", given),
      [`${folder}/nested.yaml`]: stringify({
        apiVersion: "kustomize.toolkit.fluxcd.io/v1",
        kind: "Kustomization",
        metadata: { name: NAME, namespace: NAME },
        spec: {
          decryption: { provider: "sops" },
          interval: "5m",
          path: `./${NAME}`,
          prune: true,
          sourceRef: { kind: "GitRepository", name: "castle-apps", namespace: "flux-system" },
        },
      }),
      [`${NAME}/secret.yaml`]: await encryptSecret(castle, "added", added),
    });
    await expectOwnKeyDecrypts(castle);
    expect(containsSecret(castle.outputs.join("\n"), [given, added])).toBe(false);
  });
}

export async function expectOwnKeyDecrypts(castle: CastleCommand): Promise<void> {
  const read = () => castle.kubectl("-n", NAME, "get", "secrets", "-o", "jsonpath={.items[*].data.password}");
  await expect.poll(read, EVENTUALLY).toBe(`${btoa(PASSWORD)} ${btoa(PASSWORD)}`);
}

async function encryptSecret(castle: CastleCommand, name: string, key: string): Promise<string> {
  const file = await castle.file(`${name}.yaml`, {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name, namespace: NAME },
    stringData: { password: PASSWORD },
  });
  const sops = join(await installCondaPackage("go-sops"), "sops");
  const flags = ["--age", await identityToRecipient(key), "--encrypted-regex", "^(data|stringData)$"];
  return (await run(sops, ["encrypt", ...flags, file])).stdout;
}

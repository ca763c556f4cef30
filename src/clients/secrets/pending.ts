import { Secret } from "../../support/secret.ts";
import { IRREPLACEABLE, LATEST_WINS, LISTS, nameCopy } from "./merge.ts";
import { isSecretName, type SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore, SecretValues } from "./store.ts";

type Stores = Readonly<Record<"remote" | "copy" | "waiting", SecretStore>>;

/**
 * The pending secrets as they are written. If the remote store has a value that this computer has not seen, the later
 * of the two is used, and the other is kept as a copy. Lists are joined, and a key that may be in use stays.
 */
export async function resolvePending({ remote, copy, waiting }: Stores): Promise<SecretValues> {
  const values: Partial<Record<SecretName, Secret>> = {};
  for (const { name, kept } of await waiting.list()) {
    if (!isSecretName(name)) continue;
    const [own, theirs, seen] = await Promise.all([waiting, remote, copy].map((store) => store.get(name)));
    if (own === undefined) continue;
    if (theirs === undefined || [own, seen].some((known) => known?.reveal() === theirs.reveal())) {
      values[name] = own;
      continue;
    }
    if (LISTS.test(name)) {
      const [before = [], ...sides] = [seen, theirs, own].map((one) => one?.reveal().split("\n") ?? []);
      const lines = sides
        .flat()
        .filter((line) => !before.includes(line) || sides.every((side) => side.includes(line)));
      values[name] = new Secret([...new Set(lines)].join("\n") || "# none");
      continue;
    }
    const written = (await remote.list()).find((entry) => entry.name === name)?.kept ?? kept;
    const isOutdated = written > kept || IRREPLACEABLE.test(name);
    if (!LATEST_WINS.test(name))
      values[nameCopy(name, { kept: isOutdated ? kept : written })] = isOutdated ? own : theirs;
    values[name] = isOutdated ? theirs : own;
  }
  return values;
}

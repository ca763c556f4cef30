import { NamedRef, type NamedRefOptions } from "../../../clients/git/named-ref.ts";
import type { LockBackend } from "../../../support/lock-backend.ts";

/** A ref in the GitOps repository, which every operator of the cluster can push to. */
export async function openGitBackend(
  castle: string,
  options: Omit<NamedRefOptions, "ref">,
): Promise<LockBackend> {
  const ref = `refs/castle/${castle}/lock`;
  const named = await NamedRef.open({ ...options, ref });
  return {
    description: `${ref} in ${options.url}`,
    read: async () => {
      const found = await named.read();
      return found === undefined ? undefined : { text: found.text, version: found.commit };
    },
    take: (text, seen) => named.write(text, seen?.version),
    renew: (text, own) => named.write(text, own.version),
    release: async ({ version }) => {
      await named.remove(version);
    },
  };
}

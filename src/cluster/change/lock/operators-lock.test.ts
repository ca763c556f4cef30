import { expect, test } from "vitest";
import { operator } from "../../../../test/contract/backup/lock-holder.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { StepEvent } from "../../../support/journal/step.ts";
import type { HeldLock, LockBackend } from "../../../support/lock-backend.ts";
import { withOperatorsLock } from "./operators-lock.ts";

/** A backend that several operators share. */
function place(description: string): LockBackend {
  let held: HeldLock | undefined;
  let version = 0;
  const put = (text: string, seen: HeldLock | undefined) => {
    if (held?.version !== seen?.version) return undefined;
    version += 1;
    held = { text, version: `${version}` };
    return held.version;
  };
  return {
    description,
    read: async () => held,
    take: async (text, seen) => put(text, seen),
    renew: async (text, own) => put(text, own),
    release: async (own) => {
      if (held?.version === own.version) held = undefined;
    },
  };
}

async function take<T>(backends: readonly LockBackend[], work: () => Promise<T>, events: StepEvent[] = []) {
  const report = (event: StepEvent) => void events.push(event);
  const { signal } = new AbortController();
  return withOperatorsLock(
    { backends, record: await operator("up"), report, now: () => new Date(), signal },
    work,
  );
}

test("a second operator is still locked out when the Git backend is unreachable", async () => {
  const [git, hypervisor] = [place("the ref"), place("the pool")];
  const away: LockBackend = {
    ...git,
    read: () => Promise.reject(new CastleError("gitops/unreachable", { message: "no route" })),
  };
  const events: StepEvent[] = [];
  await take([git, hypervisor], async () => {
    await expect(take([away, hypervisor], async () => "in", events)).rejects.toMatchObject({
      code: "lifecycle/locked",
      message: expect.stringContaining("the pool"),
    });
  });
  expect(events).toEqual([
    expect.objectContaining({ message: expect.stringContaining("Only the pool can lock others out") }),
  ]);
  // Both locks were released, and a cluster can also be changed without Git.
  expect(await Promise.all([git.read(), hypervisor.read()])).toEqual([undefined, undefined]);
  expect(await take([away, hypervisor], async () => "in")).toBe("in");
});

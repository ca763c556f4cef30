import { Socket } from "node:net";
import { describe, expect, it } from "vitest";
import { connectFirst } from "./connect-first.ts";

const never = new AbortController().signal;
const accepting = async () => new Socket();

describe("connectFirst", () => {
  it("tries the next target while one does not respond, and then aborts the first", async () => {
    const winner = new Socket();
    const calledOff: string[] = [];
    const won = await connectFirst(
      ["silent", "quick"],
      (target, signal) =>
        target === "quick"
          ? Promise.resolve(winner)
          : new Promise((_, reject) => {
              signal.addEventListener("abort", () => {
                calledOff.push(target);
                reject(new Error("off"));
              });
            }),
      { attemptDelay: 1, signal: never },
    );
    expect(won).toBe(winner);
    expect(calledOff).toEqual(["silent"]);
  });

  it("does not try the second target if the first accepts", async () => {
    const attempts: string[] = [];
    await connectFirst(
      ["first", "second"],
      async (target) => {
        attempts.push(target);
        return new Socket();
      },
      { attemptDelay: 60_000, signal: never },
    );
    expect(attempts).toEqual(["first"]);
  });

  it("continues immediately after a refusal, and fails with the last target's error", async () => {
    const attempts: string[] = [];
    const refused = connectFirst(
      ["a", "b", "c"],
      async (target) => {
        attempts.push(target);
        throw new Error(`${target} refused`);
      },
      { attemptDelay: 60_000, signal: never },
    );
    await expect(refused).rejects.toThrow("c refused");
    expect(attempts).toEqual(["a", "b", "c"]);
  });

  it("closes a connection that completes second", async () => {
    const late = new Socket();
    let accept: ((socket: Socket) => void) | undefined;
    const won = connectFirst(
      ["slow", "quick"],
      (target) =>
        target === "quick"
          ? Promise.resolve(new Socket())
          : new Promise((resolve) => {
              accept = resolve;
            }),
      { attemptDelay: 1, signal: never },
    );
    await won;
    accept?.(late);
    await Promise.resolve();
    expect(late.destroyed).toBe(true);
  });

  it("fails without targets, or if it is already aborted", async () => {
    await expect(connectFirst([], accepting, { attemptDelay: 1, signal: never })).rejects.toThrow(
      "no target",
    );
    const aborted = AbortSignal.abort(new Error("called off"));
    await expect(connectFirst(["a"], accepting, { attemptDelay: 1, signal: aborted })).rejects.toThrow(
      "called off",
    );
  });
});

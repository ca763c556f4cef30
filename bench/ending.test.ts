import { expect, test } from "vitest";
import { withCleanup } from "./ending.ts";

const fail = (what: string) => () => Promise.reject(new Error(what));

test("the cleanup runs after the work succeeds and after it fails", async () => {
  const done: string[] = [];
  const cleanup = () => {
    done.push("clean");
    return Promise.resolve();
  };
  expect(await withCleanup(() => Promise.resolve(7), cleanup)).toBe(7);
  await expect(withCleanup(fail("no castle"), cleanup)).rejects.toThrow("no castle");
  expect(done).toEqual(["clean", "clean"]);
});

test("a failed cleanup does not hide the error of the work", async () => {
  const both = withCleanup(fail("no castle"), fail("no castle to take down"));
  await expect(both).rejects.toThrow(/^Error: no castle; and then .*no castle to take down$/);
});

test("a failed cleanup is reported if the work succeeded", async () => {
  await expect(withCleanup(() => Promise.resolve(7), fail("still there"))).rejects.toThrow("still there");
});

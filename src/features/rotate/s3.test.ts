import { expect, it } from "vitest";
import { chooseKeys } from "./s3.ts";

const toAccess = (key: string) => ({
  endpoint: "https://s3.invalid",
  region: "",
  accessKey: key,
  secretKey: key,
});

it.each([
  { when: "a new key is given", stored: "a", given: "b", old: "a", next: "b" },
  { when: "no key is given", stored: "a", given: "", old: "a" },
  { when: "the current key is given", stored: "a", given: "a", old: "a" },
  { when: "a shell still has the replaced key", stored: "b", given: "a", saved: ["a"], old: "b" },
  { when: "a second rotation begins", stored: "b", given: "c", saved: ["a"], old: "b", next: "c" },
  { when: "it resumes without the key", stored: "a", given: "", saved: ["a", "b"], old: "a", next: "b" },
  { when: "it resumes after the switch", stored: "b", given: "a", saved: ["a", "b"], old: "a", next: "b" },
  { when: "it resumes with another key", stored: "a", given: "c", saved: ["a", "b"], old: "a", next: "c" },
])("if $when, it replaces $old with $next", ({ stored, given, saved = [], old, next }) => {
  const [first, second] = saved.map(toAccess);
  const keys = chooseKeys(toAccess(stored), toAccess(given), first && { old: first, next: second });
  expect([keys.old.accessKey, keys.next?.accessKey]).toEqual([old, next]);
});

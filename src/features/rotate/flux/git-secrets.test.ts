import { expect, it, onTestFinished } from "vitest";
import { openObjectApi } from "../../../../test/fixtures/object-api.ts";
import { switchFluxLogin } from "./git-secrets.ts";

const [OWN, OTHER] = ["https://git.invalid/fort.git", "https://git.invalid/blog.git"];
const CHANGE = { url: OWN, old: [{ password: "old" }], next: { username: "git", password: "new" } };

/** The user's Secret, and a GitRepository that uses it for each address. */
async function open(password: string, urls: readonly string[]) {
  const api = await openObjectApi();
  onTestFinished(() => api.server.close());
  api.addSecret("apps/login", { password });
  for (const [index, url] of urls.entries())
    api.add(`gitrepositories/apps/source-${index}`, { spec: { url, secretRef: { name: "login" } } });
  const { signal } = new AbortController();
  return { api, run: { api: api.server.api, signal, timeout: 20_000, now: () => new Date() } };
}

it.each([
  ["old", [OWN], "new", []],
  ["old", [OWN, OTHER], "old", ["serves other repositories"]],
  ["mine", [OWN], "mine", ["has another credential"]],
  ["mine", [OTHER], "mine", []],
])("the user's Secret with the password %s for %j ends with %s", async (password, urls, expected, notes) => {
  const { api, run } = await open(password, urls);
  expect(await switchFluxLogin(run, CHANGE)).toEqual(notes.map((note) => expect.stringContaining(note)));
  expect(api.readSecret("apps/login")["password"]).toBe(expected);
});

it("a resumed run still fails while Flux cannot fetch with the new login", async () => {
  const { api, run } = await open("new", [OWN]);
  api.hooks.findFailure = () => "authentication required";
  await expect(switchFluxLogin(run, CHANGE)).rejects.toMatchObject({ code: "platform/stalled" });
});

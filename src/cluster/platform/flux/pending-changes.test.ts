import { afterEach, beforeEach, expect, it } from "vitest";
import { GitRemote } from "../../../../test/fixtures/git-remote.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import { parseSpec } from "../../../spec/parse.ts";
import { type FluxComponent, type FluxState, readFluxState } from "./flux-state.ts";
import { findPendingChanges } from "./pending-changes.ts";

const parsed = parseSpec("castle: fortress\nhypervisor: lab\ngitops: {}\n", "castle.yaml");
if ("problems" in parsed) throw new Error("the shortest spec with a platform is valid");
const { castle } = parsed;

const component = (name: string, revision: string): readonly [string, FluxComponent] => [
  name,
  {
    revision: `main@sha1:${revision}`,
    current: true,
    isOutdated: false,
    isUpdating: false,
    source: name,
    verdict: { kind: "true", words: "applied" },
    health: { kind: "true", words: "applied" },
  },
];
const state = (components: ReadonlyMap<string, FluxComponent>): Promise<FluxState> =>
  Promise.resolve({ sources: new Map(), components });

let remote: GitRemote;
let first: string;

beforeEach(async () => {
  remote = await GitRemote.create();
  await remote.commit({
    "clusters/fortress/castle/sites/site-blog.yaml": "one",
    "clusters/fortress/castle/traefik/service.yaml": "one",
  });
  first = (await (await remote.open()).fetchTip()).commit ?? "";
});
afterEach(() => remote.remove());

const pushed = async (all: readonly (readonly [string, FluxComponent])[], repository = remote.open()) =>
  (await findPendingChanges(castle, repository, state(new Map(all)), Promise.resolve([]))).affected;

it("a commit affects only the component whose folder it changed", async () => {
  await remote.commit({ "clusters/fortress/castle/sites/site-blog.yaml": "two" });
  const all = ["sites", "traefik", "mine"].map((name) => component(name, first));
  expect(await pushed(all)).toEqual(["sites"]);
});

it("an up-to-date component is not affected, but one that failed or has an unknown revision is", async () => {
  expect(await pushed([component("sites", first)])).toEqual([]);
  const [name, failed] = component("sites", first);
  expect(await pushed([[name, { ...failed, hasFailed: true }]])).toEqual(["sites"]);
  expect(await pushed([component("sites", "f".repeat(40))])).toEqual(["sites"]);
});

it.each([
  ["retries it", "broken", ["ReconciliationFailed", "Unknown"], ["traefik"]],
  ["applies it for the first time", "broken", ["ReconciliationSucceeded", "Unknown"], ["traefik"]],
  ["recovers from it", "reverted", ["ReconciliationFailed", "Unknown"], ["traefik"]],
  ["reports a failure that its history lacks", "reverted", ["ReconciliationSucceeded", "False"], ["traefik"]],
  ["has never fetched it", "first", ["ReconciliationSucceeded", "Unknown"], []],
] as const)(
  "finds what the revert of a commit affects while Flux %s",
  async (_, fetched, [result, status], expected) => {
    const commit = async (text: string) => {
      await remote.commit({ "clusters/fortress/castle/traefik/service.yaml": text });
      return (await (await remote.open()).fetchTip()).commit;
    };
    const commits = { first, broken: await commit("two"), reverted: await commit("one") };
    const metadata = { namespace: "flux-system", name: "flux-system" };
    const source = {
      metadata,
      spec: { url: "https://git.example.com/fortress" },
      status: { artifact: { revision: `main@sha1:${commits[fetched]}` } },
    };
    const traefik = {
      metadata: { ...metadata, name: "traefik" },
      spec: { sourceRef: { kind: "GitRepository", ...metadata } },
      status: {
        lastAppliedRevision: `main@sha1:${first}`,
        conditions: [{ type: "Ready", status }],
        history: [{ lastReconciledStatus: result }],
      },
    };
    const flux = readFluxState({
      call: async ({ path }) => ({
        status: 200,
        body: { items: [path.includes("gitrepositories") ? source : traefik] },
        warnings: [],
      }),
    });
    const { affected } = await findPendingChanges(castle, remote.open(), flux, Promise.resolve([]));
    expect(affected).toEqual(expected);
  },
);

it("all components are affected if the repository is unreachable", async () => {
  const away = Promise.reject<Repository>(
    new CastleError("gitops/unreachable", { message: "no answer", hint: "look at the server" }),
  );
  expect(await pushed([component("sites", first)], away)).toEqual(["sites"]);
});

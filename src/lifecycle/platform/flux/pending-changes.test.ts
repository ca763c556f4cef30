import { afterEach, beforeEach, expect, it } from "vitest";
import { GitRemote } from "../../../../test/fixtures/git-remote.ts";
import { CastleError } from "../../../errors/castle-error.ts";
import type { Repository } from "../../../gitops/repository.ts";
import { parseSpec } from "../../../spec/parse.ts";
import type { FluxComponent, FluxState } from "./flux-state.ts";
import { findPendingChanges } from "./pending-changes.ts";

const parsed = parseSpec("castle: fortress\nhypervisor: lab\ngitops: {}\n", "castle.yaml");
if ("faults" in parsed) throw new Error("the shortest spec with a platform is valid");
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
  const condition = { type: "Ready", status: "False" } as const;
  const verdict = { kind: "false", words: "no", final: false, condition } as const;
  expect(await pushed([[name, { ...failed, verdict }]])).toEqual(["sites"]);
  expect(await pushed([component("sites", "f".repeat(40))])).toEqual(["sites"]);
});

it("all components are affected if the repository is unreachable", async () => {
  const away = Promise.reject<Repository>(
    new CastleError("gitops/unreachable", { message: "no answer", hint: "look at the server" }),
  );
  expect(await pushed([component("sites", first)], away)).toEqual(["sites"]);
});

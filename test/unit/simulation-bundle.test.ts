import { expect, it } from "vitest";
import { assertPathsExist } from "../fixtures/simulation/bundle.ts";

it("a stand-in of the simulation for a file that does not exist is an error", () => {
  expect(() => assertPathsExist(["node:fs", "src/support/http.ts"])).not.toThrow();
  expect(() => assertPathsExist(["src/support/http.ts", "src/moved.ts"])).toThrow(
    /^src\/moved.ts no longer exists/,
  );
});

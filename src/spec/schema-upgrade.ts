import { z } from "zod";
import { section, text } from "./schema-parts.ts";

const checkExpected = "a section with the key url or command";
const urlExpected = "an address such as https://blog.example.org/";

const check = z.union(
  [
    section({
      url: text(/^https?:\/\/[^\s/@]+(?:\/\S*)?$/, urlExpected).describe(
        "An address that has to answer with a page. Set either `url` or `command`.",
      ),
    }),
    section({
      command: text(/\S/, "a command for sh").describe("A command for sh that has to exit with 0."),
    }),
  ],
  { error: checkExpected },
);

export const upgradeSection = section({
  checks: z
    .array(check, { error: "a list of checks" })
    .describe(
      "What castle upgrade also asks between two nodes: addresses that have to answer with a page, and commands that have to end with exit code 0.",
    ),
}).partial();

import { expect, it } from "vitest";
import { parseLockRecord } from "../../../formats/lock-record.ts";

it("reads the lock of a castle that is the first process of its container", () => {
  const time = "2027-01-05T12:00:00.000Z";
  const process = { pid: 1, started: "4711", boot: "b00t" };
  const record = {
    castle: "home",
    work: "up",
    user: "ci",
    host: "job",
    process,
    since: time,
    renewed: time,
    mark: "a",
  };
  expect(parseLockRecord(JSON.stringify(record))).toEqual(record);
});

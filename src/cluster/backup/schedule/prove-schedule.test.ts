import { expect, it } from "vitest";
import { chooseHint } from "./prove-schedule.ts";

const sftp = { endpoint: "sftp://castle@nas.local:22", privateKey: "", hostKeys: {} };

it.each([
  [
    "The SFTP server nas.local cannot be reached: getaddrinfo ENOTFOUND nas.local",
    /without mDNS.*backup\.to/,
  ],
  ["The SFTP server nas.lan cannot be reached: connect EHOSTUNREACH 192.0.2.9:22", /firewalls.*backup\.to/],
  ["The SFTP server nas.lan did not respond within 90 s", /firewalls/],
  ["sftp://castle@nas.lan/b cannot be written: Permission denied", /^check the permissions; then/],
])("names the next step for: %s", (message, expected) => {
  const hint = chooseHint({ sftp }, { state: "failed", message, hint: "check the permissions" });
  expect(hint).toMatch(expected);
  expect(hint).toMatch(/run castle up$/);
});

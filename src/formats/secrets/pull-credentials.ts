import { z } from "zod";

/* An entry `pull-SITE`: the login to the registry of a site's image. */

export const pullCredentialsShape = z.object({
  scope: z.string(),
  username: z.string(),
  password: z.string(),
});

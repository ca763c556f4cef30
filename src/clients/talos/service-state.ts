// Separate from services.ts, so that checking files does not load gRPC.

/** Whether the service has stopped, and is neither stopping nor starting. */
export function hasEnded({ state }: { readonly state: string }): boolean {
  return state === "Finished" || state === "Failed";
}

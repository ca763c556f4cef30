/** An answer other than 2xx: the reason phrase that clients show, and one text for each faulty parameter. */
export class ApiError extends Error {
  readonly status: number;
  readonly errors: Readonly<Record<string, string>>;
  /** False if the proxy in front of the API refuses: it sends a status line and nothing else. */
  readonly hasBody: boolean;

  constructor(
    status: number,
    message: string,
    { errors = {}, hasBody = true }: { errors?: Readonly<Record<string, string>>; hasBody?: boolean } = {},
  ) {
    super(message);
    this.name = "ApiError";
    this.status = status;
    this.errors = errors;
    this.hasBody = hasBody;
  }
}

/** Proxmox reports all invalid parameters together, in this format. */
export function parameterError(errors: Readonly<Record<string, string>>): ApiError {
  return new ApiError(400, "Parameter verification failed.", { errors });
}

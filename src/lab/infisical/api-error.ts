/** An error response in Infisical's form. */
export class ApiError extends Error {
  readonly status: number;
  /** Infisical's name of the kind of error. */
  readonly kind: string;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, kind: string, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.status = status;
    this.kind = kind;
    this.headers = headers;
  }
}

export const badRequest = (message: string): ApiError => new ApiError(400, "BadRequest", message);
export const unauthorized = (message: string): ApiError => new ApiError(401, "UnauthorizedError", message);
export const invalidToken = (message: string): ApiError => new ApiError(403, "TokenError", message);
export const forbidden = (action: string, subject: string): ApiError =>
  new ApiError(403, "PermissionDenied", `You are not allowed to ${action} on ${subject}`);
export const notFound = (message: string): ApiError => new ApiError(404, "NotFound", message);
export const databaseError = (): ApiError => new ApiError(500, "DatabaseError", "Something went wrong");

export function rateLimitExceeded(seconds: number): ApiError {
  return new ApiError(
    429,
    "RateLimitExceeded",
    `Rate limit exceeded. Please try again in ${seconds} seconds`,
    { "retry-after": String(seconds) },
  );
}

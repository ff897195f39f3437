// What a call can fail with. Bad arguments and settings throw TypeError or RangeError instead.

/** The base of all errors of this library, and the class of refusals that have none of their own. */
export class HoldfastError extends Error {
  override readonly name: string = "HoldfastError";
  /** The HTTP API's code, or one of `unavailable`, `tls`, `token_expired`, `lost`, `closed` and `aborted`. */
  readonly code: string;
  /** With "unknown", the write may have taken effect or may still do so. */
  readonly applied: "no" | "unknown";

  constructor(message: string, code: string, applied: "no" | "unknown" = "no", options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
    this.applied = applied;
  }
}

/** No node gave a result before the deadline, none had a certificate that the client trusts, or the token file awaits its renewal. */
export class UnavailableError extends HoldfastError {
  override readonly name = "UnavailableError";
}

/** The key does not have the revision that the write requires. */
export class ConflictError extends HoldfastError {
  override readonly name = "ConflictError";
}

/** The lease or lock is no longer yours. */
export class LostError extends HoldfastError {
  override readonly name = "LostError";
}

/** Another client still held the lock when the wait ended. */
export class LockHeldError extends HoldfastError {
  override readonly name = "LockHeldError";
}

/** The revision is no longer retained, or the cluster was replaced. */
export class CompactedError extends HoldfastError {
  override readonly name = "CompactedError";
}

/** The credentials are invalid, or lack a permission. */
export class AccessError extends HoldfastError {
  override readonly name = "AccessError";
}

/** The client or the mirror was closed before or during the call. */
export class ClosedError extends HoldfastError {
  override readonly name = "ClosedError";
}

/** The call's signal was aborted. `cause` is the signal's reason. */
export class AbortError extends HoldfastError {
  override readonly name = "AbortError";
}

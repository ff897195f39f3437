// All that the package exports. Once released, none of it is renamed or removed.

export { Client } from "./client.ts";
export {
  AbortError, AccessError, ClosedError, CompactedError, ConflictError, HoldfastError, LockHeldError, LostError, UnavailableError,
} from "./errors.ts";
export type {
  Batch, Bytes, CallOptions, Change, ClientOptions, Compare, DeleteOptions, ElectionOptions, Entry, Leader, Lease, LeaseOptions, Lock,
  LockOptions, Mirror, PutOptions, ReadOptions, Step, Txn, TxnResult, UpdateOptions, WatchOptions, WriteOptions,
} from "./types.ts";

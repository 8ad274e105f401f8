/**
 * The guarantee of a read of a CP data set.
 * - `linearizable`: includes every write that was acknowledged before the read began.
 * - `sequential`: no older than anything that this client has read or written.
 * - `{ maxStalenessMs }`: includes every write that was acknowledged more than this long ago.
 * - `local`: the server's current state, however old.
 */
export type ReadLevel = 'linearizable' | 'sequential' | 'local' | { readonly maxStalenessMs: number }

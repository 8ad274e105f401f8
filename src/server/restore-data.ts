import type { ServerIdentity } from './identity.ts'

/**
 * Makes the copy of one member's data folder the beginning of a new cluster of one, reached at `address`. The server is
 * started on it afterwards, and others are added with empty folders. `ledger` is a folder in which restores are noted: each
 * begins behind all that named the same one. The first, and no other, makes it with `newLedger`.
 * Fails with `SERVER_…`, `FILE_…`, `STORAGE_…` or `CLUSTER_…`.
 */
export async function restoreData(
  path: string,
  address: string,
  ledger: string,
  options: { readonly newLedger?: boolean } = {},
): Promise<ServerIdentity> {
  // No server needs to load what only this does.
  const { restored } = await import('./restoration.ts')
  return await restored(path, address, ledger, options.newLedger === true)
}

import { statusOf } from '../../lock/core/index.ts'
import { type ListedEntry, type LockListing, openLockListing, treeLockListing } from '../../lock/internal.ts'
import { openTree } from './connections.ts'
import { byName } from './paging.ts'
import { type InspectSettings, tlsFor, urlsOf } from './settings.ts'
import type { LockEntry, LockRow } from './types.ts'
import { shortText } from './values.ts'
import { hexadecimal } from './znode-stat.ts'

/** Most waiters of a lock that are described. */
const WAITERS_MAX = 100
/** Locks that are described at a time. */
const BATCH = 200

export async function openLocks(settings: InspectSettings): Promise<LockListing> {
  const [url] = urlsOf(settings, 'lock')
  if (/^(?:zookeeper|fenbu):/.test(url)) return treeLockListing(await openTree(settings, url))
  return await openLockListing(url, tlsFor(settings, url).tls, settings.timeoutMs)
}

/** The locks that have a holder or a waiter, by name. Takes no lock and creates nothing. */
export async function listLocks(listing: LockListing): Promise<readonly LockRow[]> {
  const queues = [...(await listing.queues())].filter(([, entries]) => entries.length > 0)
  const rows: LockRow[] = []
  for (let at = 0; at < queues.length; at += BATCH)
    rows.push(...(await Promise.all(queues.slice(at, at + BATCH).map((queue) => lockRow(listing, ...queue)))))
  return rows.filter(({ holders, waiters }) => holders.length + waiters.length > 0).sort(byName)
}

async function lockRow(
  listing: LockListing,
  queue: string,
  entries: readonly ListedEntry[],
): Promise<LockRow> {
  const firstWaiter = entries.findIndex(({ id }) => statusOf(entries, id).state !== 'held')
  const held = firstWaiter < 0 ? entries.length : firstWaiter
  const described = async (some: readonly ListedEntry[]): Promise<readonly LockEntry[]> =>
    (await Promise.all(some.map((entry) => listing.complete?.(entry) ?? entry))).flatMap((entry) =>
      entry ? lockEntry(entry) : [],
    )
  const [, kind = '', name = queue] = /^(\w+):(.*)$/s.exec(queue) ?? []
  return {
    name,
    kind: kind === 'permit' ? 'semaphore' : kind,
    holders: await described(entries.slice(0, held)),
    waiters: await described(entries.slice(held, held + WAITERS_MAX)),
    waiterCount: entries.length - held,
  }
}

function lockEntry({ id, kind: mode, token, session, process, sinceMs }: ListedEntry): LockEntry {
  return {
    ...{ id, mode },
    ...(token !== undefined && { token: String(token) }),
    ...(session !== undefined && { session: hexadecimal(BigInt.asUintN(64, session)) }),
    ...(process && { process: shortText(process) }),
    ...(sinceMs !== undefined && { sinceMs }),
  }
}

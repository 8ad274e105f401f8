// Takes the snapshots of a running server, and reads them as the records of a backup.
import { crc32 } from 'node:zlib'
import { type Files, isFenbuError, type OpenFile, shownError, sleep } from '../../platform/base/index.ts'
import { nodeClock, nodeTimers } from '../../platform/host/index.ts'
import { PACKAGE_VERSION } from '../../platform/installation/index.ts'
import { openAdminSession } from '../cluster/peers/index.ts'
import type { ApReplica } from '../data-sets/index.ts'
import { serverError } from '../errors.ts'
import type { FileExtent, OpenSnapshot } from '../storage/internal.ts'
import { type BackupRecord, DATA_BYTES_MAX, type GroupName } from './format.ts'
import { ask, REQUEST } from './requests.ts'
import { type BackupSource, backupProtocol, type ServerParts, type SnapshotSource } from './service.ts'

/** Time for which a read barrier is retried, and for which another member's AP writes are awaited. It covers an election. */
const WAIT_MS_MAX = 5_000
const RETRY_MS = 100
/** Share of the client's timeout for which another member is awaited, so that the client gets a warning instead. */
const TIMEOUT_SHARE = 1 / 4

/** The records of a new backup. The snapshots are released when the generator ends, also through `return`. */
export async function* capture(source: BackupSource, clientTimeoutMs: number): AsyncGenerator<BackupRecord> {
  const createdAt = new Date(nodeClock.wallMs()).toISOString()
  const parts = await source.parts()
  const groups = groupsOf(parts)
  const ap = parts.dataSets?.ap
  const waitMs = Math.min(WAIT_MS_MAX, Math.ceil(TIMEOUT_SHARE * clientTimeoutMs))
  const warnings = ap
    ? await Promise.all((parts.otherMembers ?? []).map((one) => awaitApWrites(ap, one, source, waitMs)))
    : []
  // All at once, so that the groups are as close in time as possible.
  const opened = await Promise.allSettled(
    [...groups].map(([name, group]) => group && snapshotOf(name, group)),
  )
  const snapshots = opened.flatMap((result) => (result.status === 'fulfilled' && result.value) || [])
  try {
    for (const result of opened) if (result.status === 'rejected') throw result.reason
    const sizes = await Promise.all(snapshots.map(({ file }) => file.size()))
    const extents = snapshots.flatMap((snapshot) => snapshot.extents)
    const { clusterId, consensus = 'raft' } = source.identity()
    yield {
      type: 'manifest',
      manifest: {
        createdAt,
        serverVersion: PACKAGE_VERSION,
        clusterId,
        ...(parts.otherMembers && { consensus }),
        groups: [...groups.keys()],
        dataBytes: [...sizes, ...extents.map(({ bytes }) => bytes)].reduce((sum, bytes) => sum + bytes, 0),
        warnings: warnings.flat(),
      },
    }
    for (const [i, { path, file }] of snapshots.entries()) {
      yield { type: 'file', path }
      yield* range(file, 0, sizes[i]!)
    }
    yield* extentRecords(source.files, extents)
    yield { type: 'end' }
  } finally {
    await Promise.allSettled(snapshots.map((snapshot) => snapshot.close()))
  }
}

function groupsOf({
  coordination,
  map,
  mq,
  dataSets,
}: ServerParts): Map<GroupName, SnapshotSource | undefined> {
  const groups = new Map<GroupName, SnapshotSource | undefined>()
  if (coordination) groups.set('coordination', coordination)
  if (map) groups.set('kv', map)
  if (mq) groups.set('mq', mq.store)
  if (dataSets) groups.set('data', dataSets.cp?.replica).set('data-ap', dataSets.ap?.replica)
  return groups
}

async function snapshotOf(name: GroupName, group: SnapshotSource): Promise<OpenSnapshot | undefined> {
  try {
    return await retrying('CLUSTER_REJECTED', WAIT_MS_MAX, () => group.openSnapshot())
  } catch (cause) {
    if (!isFenbuError(cause, 'CLUSTER_REJECTED')) throw cause
    const problem = `this member cannot confirm that its copy of ${name} is current (${cause.message})`
    throw serverError('SERVER_BACKUP_FAILED', `${problem}; a backup needs a majority of the members`, {
      cause,
    })
  }
}

/** Waits until this replica has the AP writes that another member has now. Returns a warning if it does not. */
async function awaitApWrites(
  ap: ApReplica,
  address: string,
  { credentials }: BackupSource,
  waitMs: number,
): Promise<string[]> {
  try {
    const session = await openAdminSession(address, backupProtocol, { credentials, timeoutMs: waitMs })
    const answer = await ask(session, address, REQUEST.AP_VECTOR).finally(session.close)
    await retrying('KV_UNAVAILABLE', waitMs, () => ap.include(JSON.parse(new TextDecoder().decode(answer))))
    return []
  } catch (error) {
    if (!isFenbuError(error)) throw error
    const why = error.code === 'KV_UNAVAILABLE' ? 'they did not arrive in time' : shownError(error)
    return [`writes to AP data sets that only member ${address} has are missing: ${why}`]
  }
}

async function retrying<Result>(
  code: string,
  waitMs: number,
  attempt: () => Promise<Result>,
): Promise<Result> {
  const untilMs = nodeClock.monotonicMs() + waitMs
  for (;;)
    try {
      return await attempt()
    } catch (error) {
      if (!isFenbuError(error, code) || nodeClock.monotonicMs() >= untilMs) throw error
      await sleep(nodeTimers, RETRY_MS)
    }
}

async function* extentRecords(files: Files, extents: readonly FileExtent[]): AsyncGenerator<BackupRecord> {
  let current: { readonly path: string; readonly file: OpenFile } | undefined
  try {
    for (const { path, at, bytes, crc } of extents) {
      if (current?.path !== path) {
        await current?.file.close()
        current = undefined
        current = { path, file: await files.open(path, 'read') }
        yield { type: 'file', path }
      }
      let found = 0
      for await (const record of range(current.file, at, bytes)) {
        found = crc32(record.bytes, found)
        yield record
      }
      if (found !== crc)
        throw serverError(
          'SERVER_BACKUP_FAILED',
          `${files.fullPath(path)} is damaged at byte ${at}; back up another member`,
        )
    }
  } finally {
    await current?.file.close()
  }
}

async function* range(
  file: OpenFile,
  from: number,
  length: number,
): AsyncGenerator<BackupRecord & { type: 'data' }> {
  for (let at = from; at < from + length; at += DATA_BYTES_MAX)
    yield { type: 'data', at, bytes: await file.read(at, Math.min(DATA_BYTES_MAX, from + length - at)) }
}

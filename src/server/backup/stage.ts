// Builds one server's data directory from a backup.
import { rm } from 'node:fs/promises'
import { posix } from 'node:path'
import type { Files, OpenFile, World } from '../../platform/base/index.ts'
import { nodeFiles } from '../../platform/host/disk/index.ts'
import { nodeClock, nodeRandom, nodeTimers } from '../../platform/host/index.ts'
import { checkRestoredBroker, MQ_STREAM, restoreBrokerGroup } from '../broker/internal.ts'
import { checkRestoredGroup, restoreGroup } from '../cluster/index.ts'
import { storedGroups, storeGroups } from '../cluster/peers/index.ts'
import { openCoordinationGroup } from '../coordination/index.ts'
import { checkApSnapshot, openDataGroup, openMapGroup } from '../data-sets/index.ts'
import { AP_STREAM, DATA_GROUP } from '../data-sets/internal.ts'
import { COORDINATION_FOLDER, MQ_FOLDER } from '../directory/data-folder.ts'
import { openIdentity, replaceIdentity, type ServerIdentity } from '../directory/identity.ts'
import { LOG_FOLDER } from '../directory/open-log.ts'
import { serverError } from '../errors.ts'
import { WriteAheadLog } from '../storage/internal.ts'
import { readBackupFile } from './backup-file.ts'
import type { IdCounters } from './id-counters.ts'
import { createStream, type restoredLog } from './restoration.ts'
import type { BackupSummary, ProgressOptions } from './types.ts'

export interface StageSetup {
  readonly backup: BackupSummary
  readonly identity: ServerIdentity
  readonly log: ReturnType<typeof restoredLog>
  readonly counters: IdCounters
  readonly options: ProgressOptions
}

/**
 * Extracts the backup into the empty `folder`, starts each group in a new epoch, writes the identity, and checks the
 * result.
 */
export async function stage(folder: string, setup: StageSetup): Promise<void> {
  const { backup, identity } = setup
  const files = nodeFiles(folder)
  const world: World = { clock: nodeClock, timers: nodeTimers, random: nodeRandom, files }
  try {
    await extract(files, setup)
    if (!identity.founders && backup.groups.includes('kv')) await dropEmptyMap(world, backup)
    const wal = await WriteAheadLog.open(world, LOG_FOLDER)
    await beginGroups(world, wal, setup).finally(() => wal.close())
    const { founders } = identity
    const optional = [MQ_STREAM, DATA_GROUP].filter((name) => backup.groups.includes(name))
    if (founders) await storeGroups(files, Object.fromEntries(optional.map((name) => [name, founders])))
    await replaceIdentity(files, identity)
    await check(world, folder)
  } finally {
    await files.close()
  }
}

async function extract(files: Files, { backup, options }: StageSetup): Promise<void> {
  const folders = new Set<string>()
  let file: OpenFile | undefined
  try {
    await readBackupFile(backup.file, 'restoring', options, async (record) => {
      if (record.type === 'data') return await file!.write(record.at, record.bytes)
      await file?.datasync()
      await file?.close()
      file = undefined
      if (record.type !== 'file') return
      const folder = posix.dirname(record.path)
      if (!folders.has(folder)) await files.makeFolder(folder)
      folders.add(folder)
      file = await files.open(record.path, 'create')
    })
  } finally {
    await file?.close()
  }
  for (const folder of folders) await files.syncFolder(folder)
}

/** A standalone server has no key-value map, so it cannot take a backup in which the map has keys. */
async function dropEmptyMap(world: World, backup: BackupSummary): Promise<void> {
  const { snapshots, machine } = await openMapGroup(world)
  await snapshots.load(machine.restore())
  if (machine.bytes > 0)
    throw serverError(
      'SERVER_FEATURE_UNAVAILABLE',
      `${backup.file} has keys of fenbu/kv/client, which only a cluster serves; restore it as a cluster of one with --cluster HOST:PORT`,
    )
  await rm(world.files.fullPath('kv'), { recursive: true })
}

/**
 * Empty groups also get the new epoch: the lost servers may have issued tokens from them after the backup. The AP data
 * sets need none: their replica id is the node id, which is new.
 */
async function beginGroups(world: World, wal: WriteAheadLog, setup: StageSetup): Promise<void> {
  const { backup, identity, log, counters } = setup
  const isMember = identity.founders !== undefined
  const beginning = { ...log, wal }
  for (const name of backup.groups) if (isMember || name !== 'kv') await createStream(wal, name)
  if (isMember || backup.groups.includes('coordination')) {
    const group = await openCoordinationGroup(world, COORDINATION_FOLDER)
    await restoreGroup({ ...group, ...beginning, amend: (entry) => counters.advance(group.machine, entry) })
  }
  if (isMember) await restoreGroup({ ...(await openMapGroup(world)), ...beginning })
  if (backup.groups.includes(MQ_STREAM)) await restoreBrokerGroup({ world, folder: MQ_FOLDER, ...beginning })

  // The lost server may have begun to serve data sets after the backup. A cluster creates their group once all members serve them.
  const hasDataSets = backup.groups.includes(DATA_GROUP)
  if (!hasDataSets && isMember) return
  if (!hasDataSets) await createStream(wal, DATA_GROUP)
  await restoreGroup({ ...(await openDataGroup(world)), ...beginning })
}

/** Reads the directory from the disk as a server does at its start, one group at a time, and every queued message. */
async function check(world: World, folder: string): Promise<void> {
  await openIdentity(world.files, folder)
  await storedGroups(world.files)
  const wal = await WriteAheadLog.open(world, LOG_FOLDER)
  try {
    const names = await world.files.list('.')
    if (names.includes(COORDINATION_FOLDER))
      await checkRestoredGroup(wal, await openCoordinationGroup(world, COORDINATION_FOLDER))
    if (names.includes('kv')) await checkRestoredGroup(wal, await openMapGroup(world))
    if (names.includes(MQ_FOLDER)) await checkRestoredBroker({ world, folder: MQ_FOLDER, wal })
    if (names.includes(DATA_GROUP)) await checkRestoredGroup(wal, await openDataGroup(world))
    if (names.includes(AP_STREAM)) await checkApSnapshot(world)
  } finally {
    await wal.close()
  }
}

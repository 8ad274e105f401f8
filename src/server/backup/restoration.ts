// Restores a backup as a new cluster or standalone server, in an epoch that the lost one cannot have reached (ADR
// 0086).

import { resolve, sep } from 'node:path'
import { invalidOption, type World } from '../../platform/base/index.ts'
import { formatAddress, nodeClock, nodeRandom, nodeTimers, parseAddress } from '../../platform/host/index.ts'
import type { Epoch, Member, NodeId } from '../../protocols/consensus/index.ts'
import { acceptedEntries } from '../../protocols/consensus/multi-paxos/index.ts'
import { MQ_STREAM, restoreBrokerGroup } from '../broker/internal.ts'
import { type GroupRestoreSetup, restoreGroup } from '../cluster/index.ts'
import { storedGroups } from '../cluster/peers/index.ts'
import { openCoordinationGroup } from '../coordination/index.ts'
import { openDataGroup, openMapGroup } from '../data-sets/index.ts'
import { DATA_GROUP } from '../data-sets/internal.ts'
import { COORDINATION_FOLDER, type DataFolder, MQ_FOLDER, openDataFolder } from '../directory/data-folder.ts'
import { newIdentity, replaceIdentity, type ServerIdentity } from '../directory/identity.ts'
import { openServerLog } from '../directory/open-log.ts'
import { serverError } from '../errors.ts'
import type { ConsensusName } from '../member/cluster-options.ts'
import { CONSENSUS_PROTOCOLS } from '../member/consensus-protocols.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import { encodeEpoch } from '../storage/internal.ts'
import { withLedger } from './restore-ledger.ts'

/** More elections than a lost cluster can have held since its backup. */
const EPOCH_STEP = 2 ** 20
/** A zxid has 31 bits for its epoch, and later elections need some of that range. */
const EPOCH_MAX = 2 ** 31 - EPOCH_STEP
/** The clock contributes one epoch per second since this time, which lasts until 2093. */
const CLOCK_ORIGIN_MS = Date.UTC(2025, 0, 1)

/**
 * Prepares the copy of a data folder so that a server started on it repeats no fencing token.
 *
 * - The copy of a Raft member becomes a new cluster of one, reached at `address`. Add further members with empty folders.
 * - The copy of a ZAB or Paxos member takes no `address`. Copy the result to every member of the new cluster.
 * - The copy of a standalone server stays standalone and needs no `address`.
 *
 * `ledger` is a folder in which restores are recorded: each one begins after all that named the same ledger. Only the
 * first restore creates it, with `newLedger`.
 * Fails with `SERVER_…`, `FILE_…`, `STORAGE_…` or `CLUSTER_…`.
 */
export async function restoreData(
  path: string,
  address: string | undefined,
  ledger: string,
  { newLedger: isNewLedger = false }: { readonly newLedger?: boolean | undefined } = {},
): Promise<ServerIdentity> {
  const reachedAt = address === undefined ? undefined : formatAddress(parseAddress(address))
  // A ledger inside the backup would be rolled back with it.
  if (typeof ledger !== 'string' || ledger === '' || (resolve(ledger) + sep).startsWith(resolve(path) + sep))
    throw invalidOption(
      'restoreData',
      'ledger',
      ledger,
      'a folder outside the copy, the same for every restore',
    )
  const folder = await openDataFolder(path)
  try {
    if (folder.isNew)
      throw serverError(
        'SERVER_ROLE_DIFFERS',
        `${folder.path} holds no data of a server; name the copy of a server's data folder`,
      )
    const world: World = { clock: nodeClock, timers: nodeTimers, random: nodeRandom, files: folder.files }
    const identity = newIdentity()
    const { founders, consensus } = folder.identity
    if (consensus !== undefined && reachedAt !== undefined)
      throw invalidOption(
        'restoreData',
        'address',
        address,
        `none for a cluster that runs ${consensus}: its members get their addresses from --cluster when they start`,
      )
    const member =
      founders === undefined || consensus !== undefined ? undefined : initialMemberOf(identity, reachedAt)
    await withLedger(ledger, isNewLedger, (notedEpoch) => restoreGroups(world, folder, member, notedEpoch))
    const restored = {
      ...identity,
      ...(member && { founders: [member] }),
      ...(consensus && { consensus, restoreId: identity.incarnation }),
    }
    await replaceIdentity(folder.files, restored)
    return restored
  } finally {
    await folder.close()
  }
}

function initialMemberOf({ nodeId }: ServerIdentity, address: string | undefined): Member {
  if (address === undefined)
    throw invalidOption(
      'restoreData',
      'address',
      address,
      'host:port (--address) for the copy of a cluster member',
    )
  return { id: nodeId as NodeId, address }
}

/**
 * Returns the highest starting epoch of the groups. `member` is the only member of a restored Raft cluster. A standalone
 * server has no map; its broker issues no tokens and is left as it is.
 */
async function restoreGroups(
  world: World,
  folder: DataFolder,
  member: Member | undefined,
  notedEpoch: number,
): Promise<number> {
  const { consensus } = folder.identity
  const isMember = member !== undefined || consensus !== undefined
  const log = restoredLog(member, world.clock.wallMs(), consensus)
  const epochs: number[] = []
  const epochAfter = (lastEpoch: number): number => {
    const epoch = log.epochAfter(Math.max(lastEpoch, notedEpoch))
    epochs.push(epoch)
    return epoch
  }
  const wal = await openServerLog(world, folder)
  const beginning = { ...log, epochAfter, wal, isInPlace: true }
  try {
    await restoreGroup({ ...(await openCoordinationGroup(world, COORDINATION_FOLDER)), ...beginning })
    if (isMember) await restoreGroup({ ...(await openMapGroup(world)), ...beginning })
    if (MQ_STREAM in (await storedGroups(world.files)))
      await restoreBrokerGroup({ world, folder: MQ_FOLDER, ...beginning })
    // The log of the AP data sets stays as it is: their replica id is the node id, which a restore renews.
    // A standalone server creates the group of the CP data sets for their first client, which may have come after the copy.
    if (!isMember && !wal.streamNames().includes(DATA_GROUP)) await createStream(wal, DATA_GROUP)
    if (!isMember || DATA_GROUP in (await storedGroups(world.files)))
      await restoreGroup({ ...(await openDataGroup(world)), ...beginning })
  } finally {
    await wal.close()
  }
  return Math.max(...epochs)
}

/** Recovery accepts a snapshot only if its stream has a hard state. */
export function createStream(wal: WriteAheadLog, name: string): Promise<void> {
  return new Promise((resolve, reject) =>
    wal
      .stream(name, 'consensus')
      .write({ state: encodeEpoch(0 as Epoch) }, (error) => (error ? reject(error) : resolve())),
  )
}

/** The starting epoch and hard state of a group that is restored at `wallMs`, with these voters. */
export function restoredLog(
  member: Member | readonly Member[] | undefined,
  wallMs: number,
  consensus: ConsensusName | undefined = member && 'raft',
): Pick<GroupRestoreSetup<never>, 'epochAfter' | 'stateAfter' | 'entriesAfterLog'> {
  const members = { voters: [member ?? []].flat(), outgoing: [], learners: [] }
  return {
    epochAfter: (lastEpoch) => restoredEpoch(lastEpoch, wallMs),
    stateAfter: (entry) =>
      consensus ? CONSENSUS_PROTOCOLS[consensus].stateAfter(entry, members) : encodeEpoch(entry.epoch),
    entriesAfterLog: consensus === 'paxos' ? acceptedEntries : () => [],
  }
}

/**
 * Returns an epoch at least `EPOCH_STEP` ahead of the backup. If the ledger is lost, only the clock distinguishes two
 * restores of one backup. So a clock value that is too low is raised by whole steps; taking the maximum would give the
 * same epoch twice.
 */
function restoredEpoch(lastEpoch: number, wallMs: number): number {
  const byClock = Math.floor((wallMs - CLOCK_ORIGIN_MS) / 1_000)
  const missing = Math.max(0, lastEpoch + EPOCH_STEP - byClock)
  const epoch = byClock + Math.ceil(missing / EPOCH_STEP) * EPOCH_STEP
  if (epoch > EPOCH_MAX)
    throw serverError(
      'SERVER_EPOCHS_EXHAUSTED',
      `a copy of epoch ${lastEpoch}, restored at ${new Date(wallMs).toISOString()}, would begin with epoch ${epoch}; ` +
        `the maximum is ${EPOCH_MAX}: check the clock`,
    )
  return epoch
}

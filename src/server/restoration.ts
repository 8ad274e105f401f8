import { resolve, sep } from 'node:path'
import { invalidOption, type World } from '../base/index.ts'
import { type RefoundingSetup, refoundGroup } from '../cluster/index.ts'
import type { Member, NodeId } from '../consensus/index.ts'
import { encodeHardState } from '../consensus/raft/index.ts'
import { openCoordinationGroup } from '../coordination/server/index.ts'
import { formatAddress, nodeClock, nodeRandom, nodeTimers, parseAddress } from '../host/index.ts'
import { openMapGroup } from '../kv/server/index.ts'
import { COORDINATION_FOLDER, type DataFolder, openDataFolder } from './data-folder.ts'
import { serverError } from './errors.ts'
import { newIdentity, replaceIdentity, type ServerIdentity } from './identity.ts'
import { openServerLog } from './open-log.ts'
import { withLedger } from './restore-ledger.ts'

/** More elections than a lost cluster has held after its backup. */
const EPOCH_LEAP = 2 ** 20
/** A zxid has 31 bits for its epoch, and elections need room. */
const EPOCH_MAX = 2 ** 31 - EPOCH_LEAP
/** The clock counts an epoch a second from here, which lasts until 2093. */
const CLOCK_ORIGIN_MS = Date.UTC(2025, 0, 1)

/** What `restoreData` does. */
export async function restored(
  path: string,
  address: string,
  ledger: string,
  isNewLedger: boolean,
): Promise<ServerIdentity> {
  const reachedAt = formatAddress(parseAddress(address))
  // In the copy it would be forgotten with it.
  if (typeof ledger !== 'string' || ledger === '' || (resolve(ledger) + sep).startsWith(resolve(path) + sep))
    throw invalidOption(
      'restoreData',
      'ledger',
      ledger,
      'a folder outside the copy, the same for every restore',
    )
  const folder = await openDataFolder(path)
  try {
    if (folder.isNew || folder.identity.founders === undefined)
      throw serverError(
        'SERVER_ROLE_DIFFERS',
        `${folder.path} has no data of a member of a cluster; name the copy of a member's folder`,
      )
    const world: World = { clock: nodeClock, timers: nodeTimers, random: nodeRandom, files: folder.files }
    const identity = newIdentity()
    const founder: Member = { id: identity.nodeId as NodeId, address: reachedAt }
    await withLedger(ledger, isNewLedger, (notedEpoch) => refoundGroups(world, folder, founder, notedEpoch))
    const restored = { ...identity, founders: [founder] }
    await replaceIdentity(folder.files, restored)
    return restored
  } finally {
    await folder.close()
  }
}

/** Gives the highest epoch that a group begins with. */
async function refoundGroups(
  world: World,
  folder: DataFolder,
  founder: Member,
  notedEpoch: number,
): Promise<number> {
  const log = restoredLog(founder, world.clock.wallMs())
  const epochs: number[] = []
  const epochAfter = (lastEpoch: number): number => {
    const epoch = log.epochAfter(Math.max(lastEpoch, notedEpoch))
    epochs.push(epoch)
    return epoch
  }
  const wal = await openServerLog(world, folder)
  const beginning = { ...log, epochAfter, wal }
  try {
    await refoundGroup({ ...(await openCoordinationGroup(world, COORDINATION_FOLDER)), ...beginning })
    await refoundGroup({ ...(await openMapGroup(world)), ...beginning })
  } finally {
    await wal.close()
  }
  return Math.max(...epochs)
}

/** How the log of a group begins that is restored at `wallMs`. */
export function restoredLog(
  founder: Member,
  wallMs: number,
): Pick<RefoundingSetup<never>, 'epochAfter' | 'stateAfter'> {
  return {
    epochAfter: (lastEpoch) => restoredEpoch(lastEpoch, wallMs),
    stateAfter: ({ epoch, index }) =>
      encodeHardState({
        term: epoch,
        votedFor: undefined,
        committed: { index, members: { voters: [founder], outgoing: [], learners: [] } },
      }),
  }
}

/**
 * A leap ahead of the copy, whatever the clock says. Should the ledger be lost, only the clock tells two restores of
 * one copy apart; so where it is not that far, whole leaps are added to it: the greater of the two
 * would be the same both times.
 */
function restoredEpoch(lastEpoch: number, wallMs: number): number {
  const byClock = Math.floor((wallMs - CLOCK_ORIGIN_MS) / 1_000)
  const missing = Math.max(0, lastEpoch + EPOCH_LEAP - byClock)
  const epoch = byClock + Math.ceil(missing / EPOCH_LEAP) * EPOCH_LEAP
  if (epoch > EPOCH_MAX)
    throw serverError(
      'SERVER_EPOCHS_EXHAUSTED',
      `a copy of epoch ${lastEpoch}, restored at ${new Date(wallMs).toISOString()}, would begin with epoch ${epoch}; ` +
        `the last is ${EPOCH_MAX}: check the clock`,
    )
  return epoch
}

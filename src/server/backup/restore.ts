import { nodeClock } from '../../platform/host/index.ts'
import type { Member, NodeId } from '../../protocols/consensus/index.ts'
import { newIdentity, type ServerIdentity } from '../directory/identity.ts'
import { readBackupFile } from './backup-file.ts'
import { IdCounters } from './id-counters.ts'
import { restoredLog } from './restoration.ts'
import { withLedger } from './restore-ledger.ts'
import { planRestore } from './restore-plan.ts'
import { RestoreTarget } from './restore-target.ts'
import { stage } from './stage.ts'
import type { BackupSummary, RestoreOptions, RestoreResult } from './types.ts'

/**
 * Implementation of `restoreBackup`. The backup is verified, all directories are staged and checked, and the ledger is
 * written, before the first directory is changed.
 */
export async function restore(
  file: string,
  options: RestoreOptions,
  verified?: BackupSummary,
): Promise<RestoreResult> {
  const plan = planRestore(options)
  const { folders, addresses } = plan
  const backup = verified ?? (await readBackupFile(file, 'verifying', options))
  const consensus = addresses && (plan.consensus ?? backup.consensus ?? 'raft')
  const { clusterId } = newIdentity()
  const ids = folders.map(newIdentity)
  const founders = addresses
    ?.map((address, i): Member => ({ id: ids[i]!.nodeId as NodeId, address }))
    .sort((a, b) => (a.id < b.id ? -1 : 1))
  const identities = ids.map(
    (own): ServerIdentity => ({
      ...own,
      clusterId,
      ...(founders && { founders }),
      ...(consensus && consensus !== 'raft' && { consensus }),
    }),
  )
  const targets: RestoreTarget[] = []
  let idCounters = 0
  try {
    for (const folder of folders) targets.push(await RestoreTarget.open(folder, plan.force))
    await withLedger(plan.ledger, plan.newLedger, async (notedEpoch, ledger) => {
      const counters = await IdCounters.read(ledger, plan.idGap)
      // One clock reading, because all members must begin with the same epoch.
      const log = restoredLog(founders, nodeClock.wallMs(), consensus)
      let highestEpoch = notedEpoch + 1
      const epochAfter = (lastEpoch: number): number => {
        const epoch = log.epochAfter(Math.max(lastEpoch, notedEpoch))
        highestEpoch = Math.max(highestEpoch, epoch)
        return epoch
      }
      for (const [i, { staging }] of targets.entries())
        await stage(staging, {
          backup,
          identity: identities[i]!,
          log: { ...log, epochAfter },
          counters,
          options,
        })
      options.signal?.throwIfAborted()
      await counters.record()
      idCounters = counters.advanced
      return highestEpoch
    })
    for (const target of targets) await target.commit()
  } finally {
    await Promise.all(targets.map((target) => target.close()))
  }
  const servers = folders.map((data, i) => ({
    data,
    nodeId: ids[i]!.nodeId,
    ...(addresses && { address: addresses[i]! }),
  }))
  return { backup, clusterId, ...(consensus && { consensus }), servers, idCounters }
}

import { BackgroundTask, type TaskWorld, withTimeout } from '../../platform/base/index.ts'
import { log, TaskLog } from '../../platform/telemetry/index.ts'
import type { GroupReport, NodeReport } from '../cluster/peers/index.ts'
import type { DiskSpace } from '../coordination/index.ts'
import type { SyncStatistics, WriteAheadLog } from '../storage/index.ts'
import { HUNG_SYNC_MS } from '../storage/internal.ts'
import type { ServerState } from './server-state.ts'

const POLL_MS = 500
const POLL_TIMEOUT_MS = 10_000
/** Slow syncs in a row that cause a warning. Fewer may be due to a pause of this process. */
const SLOW_SYNCS_MIN = 5
const SLOW_DISK_WARNING_GAP_MS = 60_000
/** Time without a sync after which a cluster member probes its disk, because the others count on its vote. */
const PROBE_AFTER_MS = 2_000

/** The resources of a server, each with true if it is exhausted or does not respond. */
export function alarmsOf({
  disk,
  coordination,
  dataSets,
  isBrokerAtObjectLimit = false,
  pendingFileMs,
}: ServerState): Readonly<Record<string, boolean>> {
  return {
    disk: disk !== undefined && disk.freeBytes < disk.reserveBytes,
    tree: coordination?.isTreeFull ?? false,
    data_sets: dataSets !== undefined && dataSets.bytes >= dataSets.maxBytes,
    amqp_objects: isBrokerAtObjectLimit,
    hung_file: pendingFileMs >= HUNG_SYNC_MS,
  }
}

/**
 * Measures free disk space, and logs the changes of a server's alarms, leaders and members. It polls, because the
 * consensus cores have no observers; a state that lasts less than `POLL_MS` may be missed.
 */
export class ServerWatch {
  /** The last measurement. */
  disk: DiskSpace | undefined
  readonly #world: TaskWorld
  readonly #state: () => ServerState
  readonly #measure: () => Promise<DiskSpace>
  /** The last logged value of each subject. */
  readonly #logged = new Map<string, unknown>()
  readonly #task: BackgroundTask
  #measuring: Promise<void> | undefined
  #isClosed = false
  /** The time of the last warning of a slow disk, and the number of slow syncs until then. */
  #slowDisk = { warnedMs: Number.NEGATIVE_INFINITY, slow: 0 }
  /** The number of syncs, and the time at which it was first seen. */
  #synced = { count: 0, atMs: 0 }

  constructor(world: TaskWorld, state: () => ServerState, measure: () => Promise<DiskSpace>) {
    this.#world = world
    this.#state = state
    this.#measure = measure
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#poll(signal),
      timeoutMs: POLL_TIMEOUT_MS,
      intervalMs: POLL_MS,
      // The leaders and members are logged even while the disk cannot be measured.
      backoffMs: 2 * POLL_MS,
      backoffMsMax: 2 * POLL_MS,
      reporter: new TaskLog('measurement of free disk space'),
    })
  }

  /** Starts to poll, and resolves after the first measurement. Never rejects. */
  async start(): Promise<void> {
    this.#task.wake()
    await this.#measuring?.catch(() => undefined)
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#task.stop()
  }

  async #poll(signal: AbortSignal): Promise<void> {
    // A disk operation cannot be cancelled, so the next run waits for the same one.
    this.#measuring ??= this.#measureDisk().finally(() => {
      this.#measuring = undefined
    })
    const measured = this.#measuring.then(() => true)
    // The measurement waits for a hung disk too, which must not delay the warning.
    for (let isMeasured = false; !isMeasured; )
      try {
        isMeasured = await withTimeout(this.#world.timers, POLL_MS, measured, () => false, signal)
      } finally {
        if (!this.#isClosed) this.#inspect()
      }
  }

  async #measureDisk(): Promise<void> {
    try {
      this.disk = await this.#measure()
    } catch (error) {
      this.disk = undefined
      throw error
    }
  }

  #inspect(): void {
    const state = this.#state()
    for (const [resource, isRaised] of Object.entries(alarmsOf(state)))
      if (this.#changed(`alarm ${resource}`, isRaised, false))
        log(isRaised ? 'alarm.raised' : 'alarm.cleared', { resource, ...(resource === 'disk' && state.disk) })
    if (state.log) this.#logRefusal(state.log)
    if (state.log) this.#logSlowDisk(state.log.status().syncs)
    if (state.log && state.cluster) this.#probeIfIdle(state.log)
    if (state.cluster) this.#logCluster(state.cluster)
  }

  /** ZooKeeper's protocol has no room for a reason, so only the server can say why it refuses a write. */
  #logRefusal({ spaceRefusal: error }: WriteAheadLog): void {
    if (this.#changed('full disk', error !== undefined, false) && error) log('disk.full', { error })
  }

  #probeIfIdle(wal: WriteAheadLog): void {
    const { count, pendingMs } = wal.status().syncs
    const nowMs = this.#world.clock.monotonicMs()
    if (count !== this.#synced.count) this.#synced = { count, atMs: nowMs }
    else if (pendingMs === 0 && nowMs - this.#synced.atMs >= PROBE_AFTER_MS) wal.probe()
  }

  #logSlowDisk({ slow, slowInARow, lastMs, pendingMs }: SyncStatistics): void {
    const nowMs = this.#world.clock.monotonicMs()
    const slowSyncs = slow - this.#slowDisk.slow
    const isDue = nowMs - this.#slowDisk.warnedMs >= SLOW_DISK_WARNING_GAP_MS
    const isHung = pendingMs >= HUNG_SYNC_MS
    const isNewlyHung = this.#changed('hung disk', isHung, false) && isHung
    const staysSlow = slowInARow >= SLOW_SYNCS_MIN && slowSyncs > 0
    if (!isNewlyHung && !(isDue && (isHung || staysSlow))) return
    this.#slowDisk = { warnedMs: nowMs, slow }
    log('disk.slow', { syncMs: Math.round(isHung ? pendingMs : lastMs), slowSyncs, pending: isHung })
  }

  #logCluster({ groups, peers }: NodeReport): void {
    const [first] = groups
    if (first === undefined) return
    const voters = first.voters.map(({ address }) => address)
    const learners = first.learners.map(({ address }) => address)
    if (this.#changed('members', `${voters} ${learners}`, ' ')) log('members.changed', { voters, learners })
    for (const { id, address: member, connected, problem } of peers)
      if (this.#changed(`member ${id}`, connected, false))
        log(connected ? 'member.connected' : 'member.disconnected', { member, problem })
    for (const group of groups) this.#logLeader(group)
  }

  #logLeader({ name: group, leader: id, epoch, role, voters, outgoing }: GroupReport): void {
    if (!this.#changed(`leader ${group}`, id === undefined ? '' : `${id} ${epoch}`, '')) return
    const leader = [...voters, ...outgoing].find((member) => member.id === id)?.address ?? id
    log(id === undefined ? 'leader.lost' : 'leader.elected', { group, leader, epoch, role })
  }

  #changed<Value>(subject: string, value: Value, initial: Value): boolean {
    const before = this.#logged.get(subject) ?? initial
    this.#logged.set(subject, value)
    return value !== before
  }
}

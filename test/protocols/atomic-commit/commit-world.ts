import { CommitInvariants } from '../../../sim/models/atomic-commit/invariants.ts'
import {
  type AnyMessage,
  CoordinatorDriver,
  changeOf,
  INITIAL_COUNT,
  ParticipantDriver,
  Stock,
} from '../../../sim/models/index.ts'
import type {
  AtomicCommit,
  CommitWrite,
  CoordinatorRecord,
  ParticipantRecord,
  TransactionId,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId } from '../../../src/protocols/consensus/index.ts'
import type { Role } from '../../by-hand/process.ts'
import { type Watcher, World } from '../../by-hand/world.ts'

export const COORDINATOR: NodeId = 'c' as NodeId
const ITEMS = 1

export interface CommitWatcher extends Watcher {
  violated(invariant: string, detail: string): void
}

/** A coordinator and its participants, by hand. */
export class CommitWorld extends World<AnyMessage> {
  readonly participants: readonly NodeId[]
  readonly #invariants: CommitInvariants
  #lastRequest = 0

  constructor(protocol: AtomicCommit<AnyMessage>, participants: readonly NodeId[], watcher: CommitWatcher) {
    super(watcher)
    const invariants = new CommitInvariants(participants, (...violation) => watcher.violated(...violation))
    this.participants = participants
    this.#invariants = invariants
    this.add(COORDINATOR, coordinatorRole(protocol, invariants))
    const counts: readonly number[] = Array(ITEMS).fill(INITIAL_COUNT)
    for (const id of participants) this.add(id, participantRole(protocol, invariants), counts)
  }

  /** Requests the commit of the application's work: each participant's count of the item changes by the given amount. */
  commit(work: readonly (readonly [NodeId, number])[]): void {
    const branches = work.map(([node, gets]) => {
      const { incarnation } = this.process(node)
      return { node, incarnation, work: changeOf(0, gets) }
    })
    const { driver } = this.process(COORDINATOR)
    if (driver instanceof CoordinatorDriver) driver.commit(++this.#lastRequest as RequestId, branches)
  }

  /** For three-phase commit among survivors. */
  checkPhases(): void {
    const steady = this.participants.filter((id) => {
      const { driver, incarnation } = this.process(id)
      return driver && incarnation === 1
    })
    if (steady.length > 0) this.#invariants.checkPhases(steady)
  }

  /** Change of a participant's count since the start; read from its disk if it is down. */
  gained(id: NodeId): number {
    const { driver, counts } = this.process(id)
    return (driver instanceof ParticipantDriver ? driver.counts : counts)[0]! - INITIAL_COUNT
  }

  /** The unfinished transactions of a node; undefined while it is down. */
  unfinished(id: NodeId): readonly TransactionId[] | undefined {
    const { driver } = this.process(id)
    if (driver instanceof CoordinatorDriver || driver instanceof ParticipantDriver)
      return [...new Set(driver.unfinished)]
    return undefined
  }
}

function coordinatorRole(
  protocol: AtomicCommit<AnyMessage>,
  invariants: CommitInvariants,
): Role<AnyMessage, CommitWrite<CoordinatorRecord>> {
  return {
    run(process) {
      const { id, writes } = process
      const records = writes.flatMap((write) => write.records)
      return new CoordinatorDriver(id, protocol.coordinator({ id, records }), process, invariants)
    },
    stored(node, { records }) {
      for (const record of records) invariants.decided(node, record)
    },
    shown: ({ records }) =>
      records.map((record) =>
        record.type === 'epoch' ? `epoch ${record.epoch}` : `${record.type} ${record.transaction}`,
      ),
  }
}

function participantRole(
  protocol: AtomicCommit<AnyMessage>,
  invariants: CommitInvariants,
): Role<AnyMessage, CommitWrite<ParticipantRecord>> {
  return {
    run(process) {
      const { id, incarnation, writes, counts } = process
      const records = writes.flatMap((write) => write.records)
      const core = protocol.participant({ id, incarnation, records })
      return new ParticipantDriver(id, core, Stock.recovered(counts, records), process, invariants)
    },
    stored(node, { records }) {
      for (const record of records) invariants.prepared(node, record)
    },
    shown: ({ records }) => records.map(({ type, transaction }) => `${type} ${transaction}`),
  }
}

import {
  type AtomicCommit,
  type Termination,
  threePhaseCommit,
  twoPhaseCommit,
} from '../../../src/atomic-commit/index.ts'
import type { NodeId } from '../../../src/consensus/index.ts'
import type { ExploredModel, ModelTypes } from '../../simulator/index.ts'
import { CommitCluster } from './commit-cluster.ts'
import type { CommitDisk, CommitUnit } from './commit-disk.ts'
import type { AnyMessage } from './driver.ts'
import { PROBE, randomTransfer, type Transfer } from './transfer.ts'

export interface CommitTypes extends ModelTypes {
  message: Envelope
  unit: CommitUnit
  disk: CommitDisk
  operation: Transfer
  settings: CommitSettings
}

export interface CommitSettings {
  /** The 3PC termination protocol. Only `quorum` is safe under all faults. */
  readonly termination?: Termination
  /** 2PC: the last agent rolls back one decision in this many. Default: none. */
  readonly rolledBackOneIn?: number
}

/** A message with its sender and receiver role, since each node has a coordinator and a participant. */
export interface Envelope {
  readonly type: AnyMessage['type']
  readonly from: NodeId
  readonly to: NodeId
  readonly message: AnyMessage
}

export const twoPhaseCommitModel: ExploredModel<CommitTypes> = commitModel(
  '2pc',
  'two-phase commit: presumed abort, cooperative termination',
  {},
)

export const threePhaseCommitModel: ExploredModel<CommitTypes> = commitModel(
  '3pc',
  'three-phase commit with quorum-based termination',
  { termination: 'quorum' },
)

function commitModel(name: string, about: string, settings: CommitSettings): ExploredModel<CommitTypes> {
  // With timeouts, the termination protocol of 3PC reaches over a million states.
  const waits = settings.termination === undefined ? 1 : 0
  return {
    name,
    about,
    nodes: [3, 4, 5],
    tickMs: 20,
    timeoutMs: 200,
    chaosMs: 3_000,
    recoveryMs: 10_000,
    messageTypes: ['prepare', 'yes', 'commit', 'abort', 'acknowledge'],
    counters: ['restart', 'doubt', 'work lost in a restart'],
    probe: PROBE,
    settings: () => settings,
    operation: randomTransfer,
    begin: (run) => new CommitCluster(run, protocolOf(run.settings)),
    exploration: {
      nodes: 2,
      settings,
      operations: [PROBE],
      bounds: { operations: 1, waits, crashes: 1, copies: 0, breaks: 0 },
      interchangeable: false,
      goals: waits > 0 ? ['restart', 'doubt'] : ['restart'],
    },
  }
}

function protocolOf({ termination }: CommitSettings): AtomicCommit<AnyMessage> {
  return termination === undefined ? twoPhaseCommit : threePhaseCommit(termination)
}

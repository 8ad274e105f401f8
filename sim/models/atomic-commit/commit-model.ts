import {
  type AtomicCommit,
  threePhaseCommit,
  twoPhaseCommit,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { ExploredModel } from '../../simulator/index.ts'
import { CommitCluster } from './commit-cluster.ts'
import type { CommitSettings, CommitTypes } from './commit-types.ts'
import type { AnyMessage } from './driver.ts'
import { PROBE, randomTransfer } from './transfer.ts'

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

import { below, chance, type Model, pick } from '../../simulator/index.ts'
import { randomScript } from './script.ts'
import { workflowCluster } from './workflow-cluster.ts'
import { CHAOS_MS, TIMEOUT_MS, type WorkflowTypes } from './workflow-types.ts'
import { WRITE_COUNTERS } from './write-coverage.ts'

/** The share of orders that get each change, and the bounds of its delay after the start. */
const CHANGES = [
  { type: 'signal', share: 0.7, withinMs: [20, 100, 400] },
  { type: 'event', share: 0.4, withinMs: [20, 100] },
  { type: 'event', share: 0.4, withinMs: [100, 400] },
  { type: 'cancel', share: 0.35, withinMs: [20, 100, 400] },
  { type: 'retry', share: 0.3, withinMs: [1_000] },
  { type: 'resolve', share: 0.5, withinMs: [1_000] },
  { type: 'restart', share: 0.5, withinMs: [400, 1_000] },
] as const
const STOP_SHARE = 0.1
const DEADLINE_SHARE = 0.2
const SHARES = {
  'run completed': 0.9,
  'run failed': 0.9,
  'run cancelled': 0.8,
  'expired by its owner': 0.2,
  'expired by another worker': 0.5,
  'deadline cleared': 0.1,
  'onAbort committed': 0.8,
  'stuck by default': 0.05,
  'parked run placed': 0.2,
  'run readmitted': 0.02,
  'repeated start': 0.3,
  'wait returned': 0.8,
  'wait timed out': 0.8,
  'signal too late': 0.7,
  'signal unread': 0.8,
  'signal unchanged': 0.2,
  'cancel too late': 0.5,
  'cancel unchanged': 0.2,
  'retry stored': 0.2,
  'resolve stored': 0.1,
  'restart stored': 0.3,
  'restart refused': 0.8,
  'event returned': 0.5,
  'event unchanged': 0.5,
  'event kept by a continuation': 0.07,
  'child awaited': 0.3,
  'child cancelled': 0.2,
  'owned parent woken': 0.1,
  'transaction merged': 0.3,
  'slot given up': 0.3,
  'writes batched': 0.5,
  'locked row left out': 0.3,
  'claim in a batch': 0.5,
  'run claimed ahead': 0.8,
  'run given back': 0.8,
  'work interrupted': 0.2,
  'takeover delayed': 0.3,
  WORKFLOW_RETRIES_EXHAUSTED: 0.3,
  'result lost': 0.5,
  'empty compensation': 0.8,
  WORKFLOW_COMPENSATION_FAILED: 0.7,
  WORKFLOW_RESULT_LOST: 0.2,
  WORKFLOW_CRASH_LOOP: 0.1,
}

export const workflowModel: Model<WorkflowTypes> = {
  name: 'workflow',
  about: 'workflows on two workers, with guarded steps, transactions, children, signals, deadlines and keys',
  nodes: [4],
  tickMs: 25,
  timeoutMs: 200,
  chaosMs: CHAOS_MS,
  // Ten takeovers, whose leases double, must fit in.
  recoveryMs: 30_000,
  messageTypes: ['insert', 'claim', 'admit', 'read', 'replace', 'batch', 'reply', 'call', 'answer'],
  counters: [...Object.keys(SHARES), ...WRITE_COUNTERS],
  quota: { eventsPerRun: 4_000, shares: SHARES },
  probe: { script: { operations: [], throws: false }, changes: [] },
  settings: (random) => ({
    workMs: pick(random, [0.2, 10, 60]),
    failing: pick(random, [0.02, 0.2]),
    interrupted: pick(random, [0, 0.02, 0.15]),
    contended: pick(random, [0, 0, 0.2, 1]),
    hasCrashingSteps: chance(random, 0.2),
  }),
  operation(random, _, { hasCrashingSteps }) {
    if (chance(random, STOP_SHARE)) return 'stop'
    const changes = CHANGES.filter(({ share }) => chance(random, share)).map(({ type, withinMs }) => ({
      type,
      afterMs: below(random, pick<number>(random, withinMs)),
    }))
    const deadlineAfterMs = chance(random, DEADLINE_SHARE)
      ? below(random, pick(random, [50, 300, 2_000]))
      : undefined
    return { script: randomScript(random, TIMEOUT_MS, hasCrashingSteps), changes, deadlineAfterMs }
  },
  begin: workflowCluster,
}
